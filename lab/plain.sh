# shellcheck shell=bash
# Starts the emulator as a plain process, for ./demo on a machine that cannot run the lab. Sourced after lab/setup.sh.

plain=$PWD/.lab/plain
venv=$PWD/.lab/cache/venv
moto=$(cat lab/emulator/requirements.txt)

has_moto() { [ "$(cat "$venv/lab-ready" 2>/dev/null)" = "$moto" ]; }

# Starts the emulator, and points every later command at it. Their home directory is a new one.
start_plain() {
  if ! has_moto; then
    echo "Installing moto and the AWS CLI"
    python3 -m venv --clear "$venv"
    "$venv/bin/python" -m pip install -q -r lab/emulator/requirements.txt
    printf %s "$moto" >"$venv/lab-ready"
  fi
  rm -rf "$plain" && mkdir -p "$plain/home/.ssh"
  ssh-keygen -q -t ed25519 -N '' -C demo -f "$plain/home/.ssh/id_ed25519"
  beside "$plain/moto.log" "$venv/bin/python" lab/plain.py serve "$plain/url"
  until [ -s "$plain/url" ]; do
    kill -0 "${besides:?}" 2>/dev/null || refuse "the emulator exited at once" "cat $plain/moto.log"
    sleep 0.2
  done
  AWS_ENDPOINT_URL=$(cat "$plain/url")
  export AWS_ENDPOINT_URL HOME=$plain/home KUBEWRIGHT_STAND_IN_MACHINES=1 KUBEWRIGHT_OFFLINE=1 NO_PROXY=127.0.0.1 no_proxy=127.0.0.1
  unset AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE AWS_IGNORE_CONFIGURED_ENDPOINT_URLS "${!AWS_ENDPOINT_URL_@}"
}

plain_account() { "$venv/bin/python" lab/plain.py account "$AWS_ENDPOINT_URL"; }
