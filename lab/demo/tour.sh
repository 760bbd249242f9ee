# shellcheck shell=bash disable=SC2154
# What ./demo --tour shows. docs/tour.md has its output.

tour() {
  local in_lab=(--admin-access 203.0.113.10/32) parts=(clusters/ha.toml)
  if [ "$real" != program ]; then
    # What lab/settings.toml and lab/packages.toml say, and nothing that needs an image from the internet.
    in_lab=(--kubernetes-version "$(kubernetes)" --networking flannel --unset features
      --set packages.source=bundle --set packages.bundle=../../.lab/bundle --set kube_proxy.conntrack.maxPerCore=0
      --set kubelet.imageGCHighThresholdPercent=100 --set 'kubelet.evictionHard={"nodefs.available"="0%"}')
    # Their sum is written to target/, from where their paths mean the same.
    parts+=(lab/settings.toml lab/packages.toml)
  fi

  # A cluster from kops's flags. Its spec is written to the working directory.
  (
    cd "$steps" || exit
    from_flags=(kubewright create cluster dev --zones us-east-1a)
    [ "$real" = program ] || step flags-plan "${from_flags[@]}"
    step flags-create "${from_flags[@]}" --yes "${in_lab[@]}"
    step flags-spec cat dev.toml
    step flags-delete kubewright delete cluster dev --yes --purge
  )
  print_readme_spec >target/dev.toml
  step readme-plan kubewright create cluster -f target/dev.toml
  # The lab's bundle has Flannel, because Cilium takes many minutes to build.
  local version
  version="/^kubernetes/s/1[0-9.]*/$(kubernetes)/; /^cni/s/cilium/flannel/"
  sed "$version" "${parts[@]}" >target/ha.toml
  say "\$ sed '$version' ${parts[*]} >target/ha.toml"
  step create-plan kubewright create cluster -f target/ha.toml
  step create kubewright create cluster -f target/ha.toml --yes --timeline "$steps/timeline.svg"
  step update-none kubewright update

  # One more group of workers, and one more network that may reach the API.
  sed -e '/^\[api\]/,/^access/ s/^access = \["203.0.113.0\/24"\]/access = ["203.0.113.0\/24", "198.51.100.0\/24"]/' \
    target/ha.toml >target/ha-changed.toml
  cat >>target/ha-changed.toml <<'GROUP'

[[instance_group]]
name = "batch"
role = "node"
count = 1
machine_type = "t3.large"
runtime = "containerd-upstream"
rolling_update = { max_surge = 1, max_unavailable = 0 }
GROUP
  show_edit target/ha.toml target/ha-changed.toml
  step update-plan kubewright update -f target/ha-changed.toml
  step update kubewright update -f target/ha-changed.toml --yes

  step get-instances kubewright get instances
  if [ "$real" != program ]; then
    step validate kubewright validate cluster --wait 2m
    step export-kubeconfig kubewright export kubeconfig
    step kubectl kubectl get nodes
  fi
  if [ "$real" = kubernetes ]; then
    # Pods on every machine, and one of them asks the others through their service.
    step pods-apply kubectl apply -f lab/workloads/web.yaml
    step pods-wait kubectl rollout status daemonset/web --timeout=120s
    step pods kubectl get pods -l app=web -o wide
    step pods-talk kubectl exec daemonset/web -- toolbox get http://web.default.svc.cluster.local/
  fi

  # Larger workers of that group: a machine is never changed under its pods, it is replaced.
  sed -e '/^name = "batch"/,$ s/t3.large/t3.xlarge/' target/ha-changed.toml >target/ha-larger.toml
  show_edit target/ha-changed.toml target/ha-larger.toml
  step larger kubewright update -f target/ha-larger.toml --yes
  step roll-plan kubewright rolling-update
  step roll kubewright rolling-update --yes
  if [ "$real" = kubernetes ]; then
    step pods-talk-again kubectl exec daemonset/web -- toolbox get http://web.default.svc.cluster.local/
  fi
  step render kubewright render --out "$steps/rendered"
  step delete kubewright delete cluster demo.k8s.example.com --yes
}
