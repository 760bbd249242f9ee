# shellcheck shell=bash disable=SC2034,SC2154
# One node whose certificates have expired. At the end it goes back to plain kubeadm.

network=192.168.3 version=$old_version
nodes=(solo)
hosts=(solo)
steps=(
  start_hosts:unprobed build_cluster:unprobed expire_certificates:unprobed import_spec:keeps adopt_cluster:keeps
  renew_certificates:keeps update_cluster:keeps unmanage_cluster:keeps upgrade_with_kubeadm:interrupts
)

build_cluster() {
  init_with_flags
  allow_workloads
  start_workloads
}

# The lab cannot set a clock, so the certificates are signed again without a lifetime. Then the owner tries restarts, as people do.
# shellcheck disable=SC2016
expire_certificates() {
  on solo 'cat >/tmp/short.yaml; kubeadm certs renew all --config /tmp/short.yaml' <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $version
certificateValidityPeriod: 1s
END
  on solo '
    cd /etc/kubernetes/pki
    pair=/var/lib/kubelet/pki/kubelet-client-current.pem
    openssl req -new -key $pair -subj /O=system:nodes/CN=system:node:solo | openssl x509 -req -CA ca.crt -CAkey ca.key -days 0 >/tmp/pair
    openssl pkey -in $pair >>/tmp/pair
    cat /tmp/pair >$pair
    # Embedded, as kubeadm left it until 1.17.
    kubectl --kubeconfig ../kubelet.conf config set-credentials system:node:solo --client-certificate $pair --client-key $pair --embed-certs
    sleep 2
    systemctl restart kubelet
    kill -KILL $(pgrep -x kube-apiserver)
    for file in apiserver.crt etcd/server.crt $pair; do
      openssl x509 -noout -checkend 0 -in $file | grep "will expire"
    done'
  ! kubectl get --raw /readyz --request-timeout 5s || fail "the API still answers"
}

renew_certificates() {
  kubewright certs renew --yes
  on solo "cat /etc/kubernetes/admin.conf" >"$KUBECONFIG"
  retry 300 kubectl get --raw /readyz
  expect_job_to_run
  expect_secret
}

# That takes the controller manager, the scheduler, the kubelet, kube-proxy and CoreDNS.
expect_job_to_run() {
  local job=lookup-$RANDOM
  kubectl create job $job --image lab.local/toolbox:1 -- toolbox lookup steady
  kubectl wait job/$job --for condition=Complete --timeout 600s
}

unmanage_cluster() {
  kubewright unmanage expired
  kubewright unmanage expired --yes
  expect "kubewright's units" "$(on solo "systemctl list-units --no-legend 'kubewright*'")" ""
}

upgrade_with_kubeadm() {
  publish_new_version solo
  install_packages solo "$new_version" kubeadm
  on solo "kubeadm upgrade apply $new_version --yes"
  install_packages solo "$new_version" kubelet kubectl
  on solo "systemctl daemon-reload; systemctl restart kubelet"
  # The API server can restart after the new kubelet has reported, so the Job comes first and gets further attempts.
  retry 300 expect_job_to_run
  expect_new_version
  expect_secret
}
