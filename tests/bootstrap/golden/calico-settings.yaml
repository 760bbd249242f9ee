apiVersion: "apps/v1"
kind: "DaemonSet"
metadata: {"name":"calico-node","namespace":"kube-system"}
spec: {"template":{"spec":{"containers":[{"name":"calico-node","env":[{"name":"CALICO_IPV4POOL_CIDR","value":"192.168.0.0/16"},{"name":"CALICO_IPV4POOL_VXLAN","value":"Always"},{"name":"IP_AUTODETECTION_METHOD","value":"kubernetes-internal-ip"},{"name":"FELIX_MTUIFACEPATTERN","value":"^((en|wl|ww|sl|ib)[PXcdopsvx]|eth|wlan|wwan)"}]}]}}}
