#!/bin/sh
# Logins on a real API server, with issuers on this machine. login.rs writes the steps in /mnt.

encode() { basenc --base64url --wrap=0 | tr -d =; }

start_issuers() {
  mkdir /tmp/issuers
  cd /tmp/issuers || exit
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=issuer -addext subjectAltName=IP:127.0.0.1 -keyout /tmp/key -out /tmp/cert 2>/dev/null
  modulus=$(openssl rsa -in /tmp/key -noout -modulus | cut -d= -f2 | basenc --base16 --decode | encode)
  printf '{"keys":[{"kty":"RSA","alg":"RS256","e":"AQAB","n":"%s"}]}' "$modulus" >keys
  for issuer in sts id bare flags; do
    mkdir -p $issuer/.well-known
    printf '{"issuer":"https://127.0.0.1/%s","jwks_uri":"https://127.0.0.1/keys"}' $issuer >$issuer/.well-known/openid-configuration
  done
  openssl s_server -quiet -WWW -accept 127.0.0.1:443 -key /tmp/key -cert /tmp/cert >/dev/null 2>&1 &
  export SSL_CERT_FILE=/tmp/cert
}

# sign ISSUER CLAIMS [SECONDS]
sign() {
  now=$(date +%s)
  claims=$(printf '{"iss":"https://127.0.0.1/%s","iat":%s,"exp":%s,%s}' "$1" "$now" $((now + ${3:-300})) "$2" | encode)
  signed=$(printf '{"alg":"RS256"}' | encode).$claims
  echo "$signed.$(printf %s "$signed" | openssl dgst -sha256 -sign /tmp/key | encode)"
}

# sign_iam PRINCIPAL AUDIENCE [SECONDS]: every caller is on an instance in the cluster's VPC.
sign_iam() {
  source='"https://sts.amazonaws.com/":{"ec2_instance_source_vpc":"vpc-1","ec2_source_instance_arn":"arn:instance/i-2"}'
  sign sts "\"sub\":\"arn:aws:iam::1:$1\",\"aud\":$2,$source" "${3-}"
}

# sign_oidc ISSUER EMAIL GROUP
sign_oidc() { sign "$1" "\"aud\":\"kubernetes\",\"hd\":\"example\",\"email\":\"$2\",\"groups\":[\"$3\"]"; }

# run_as TOKEN ARGUMENTS
run_as() { kubectl --server=https://10.20.0.4:6443 --certificate-authority=/etc/kubernetes/pki/ca.crt --token "$@" 2>&1; }

identify() { run_as "$1" auth whoami --output='jsonpath={.status.userInfo.username} {.status.userInfo.groups[*]}'; }

is_refused() { identify "$1" | grep -q Unauthorized; }

start_with_logins() {
  start_issuers
  sh /mnt/first
  flag=--authentication-config=$(echo /etc/kubernetes/kubewright/api-server/authentication-*)
  mkdir -p /etc/kubernetes/manifests /var/log/pods/kube-system_kube-apiserver-a/kube-apiserver
  echo "$flag" >/etc/kubernetes/manifests/kube-apiserver.yaml
  ln -s /tmp/api.log /var/log/pods/kube-system_kube-apiserver-a/kube-apiserver/0.log
  start_api_server "$flag"
  people='"kubewright:login:test"' workers='"kubewright:test"'
  alice=$(sign_iam user/alice "$people") bob=$(sign_oidc id bob@example.com admins) carol=$(sign_oidc id carol@example.com admins)
  for token in "$alice" "$bob"; do eventually identify "$token"; done
}

expect_only_listed_people() {
  expect "$(identify "$(sign_iam role/a/path/ops "[$people]")")" '^iam:role/ops a"\\ü ops system:authenticated$'
  expect "$(identify "$carol")" '^oidc:carol@example.com oidc:admins system:authenticated$'
  expect "$(identify "$(sign bare '"aud":"kubernetes","hd":"example","email":"dave"')")" '^dave system:authenticated$'
  expect "$(identify "$(sign flags '"aud":"kubernetes","sub":"erin"')")" '^https://127.0.0.1/flags#erin '
  for token in "$(sign_iam user/ops "$people")" "$(sign_iam root "$people")" "$(sign_iam role/ops "$people" 3600)" \
    "$(sign_iam role/ops "$workers")" "$(sign_iam role/ops "[$people,$workers]" 3600)" "$(sign_iam role/ops '"kubewright:login:other"')" \
    "$(sign_iam role/node "$people")" "$(sign_oidc bare dave system:masters)" "$(sign_oidc bare iam:role/ops a)" \
    "$(sign id '"aud":"kubernetes","email":"carol@example.com"')"; do
    expect "$(identify "$token")" Unauthorized
  done
}

login_follows_the_spec_without_a_restart() {
  start_with_logins
  expect_only_listed_people
  sh /mnt/bindings
  expect "$(run_as "$alice" auth can-i create pods --namespace=shop)" '^yes'
  expect "$(run_as "$alice" auth can-i create pods)" '^no'
  expect "$(run_as "$carol" auth can-i create pods)" '^yes'

  begun=$(date +%s)
  sh /mnt/fewer-people
  for token in "$alice" "$bob"; do eventually is_refused "$token"; done
  echo "removed people are refused after $(($(date +%s) - begun)) s"
  expect_only_listed_people
  expect "$(identify "$(sign_iam role/node "$workers")")" '^system:node:i-2 system:nodes system:authenticated$'
  sh /mnt/fewer-bindings
  expect "$(run_as "$carol" auth can-i create pods)" '^no'
}

login_fails_while_an_issuer_is_down() {
  start_with_logins
  expect "$(sh /mnt/issuer-down 2>&1)" 'has not loaded the new logins.*https://127.0.0.1/down'
  expect "$(identify "$alice")" iam:user/alice
  sh /mnt/fewer-people
  eventually is_refused "$alice"
}
