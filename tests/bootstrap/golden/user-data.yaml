#cloud-config
# Written by kubewright for "demo.k8s.example.com", instance group "control-plane". Nothing secret belongs here: every pod that reaches the metadata service can read it.
preserve_hostname: true
manage_etc_hosts: false
package_update: false
package_upgrade: false
# apt's timers would hold the package lock while the node is prepared.
bootcmd:
- [systemctl, mask, --now, apt-daily.timer, apt-daily-upgrade.timer, apt-daily.service, apt-daily-upgrade.service, unattended-upgrades.service]
# later-boots: cloud-init prints the host keys at the first boot only, and the console keeps only its last 64 KB.
- [sh, -c, '[ ! -e /var/lib/cloud/instance/sem/config_ssh ] || { echo; echo -----BEGIN SSH HOST KEY KEYS-----; cat /etc/ssh/ssh_host_*_key.pub; echo -----END SSH HOST KEY KEYS-----; } >/dev/console || true', later-boots]
# The public host keys go to the console, where the cloud's API shows them before the first connection.
ssh:
  emit_keys_to_console: true
ssh_genkeytypes: [ed25519, ecdsa]
