#!/bin/bash
# A proxy command with a child that ignores SIGTERM and the end of the connection.
# Usage: proxy.sh PID_FILE INSTANCE PORT [no-child]
if [ $# = 3 ]; then
  (trap '' TERM; exec sleep 120) </dev/null >/dev/null 2>&1 &
  echo "$$ $!" >>"$1"
fi
if [ "$2" != i-0a ]; then
  printf '\033[31mTargetNotConnected: %s\n' "$2" >&2
  exit 254
fi
# The Session Manager plugin greets before SSH's banner.
printf '\nStarting session with SessionId: alice-0123456789abcdef0\n'
exec 3<>"/dev/tcp/127.0.0.1/$3"
cat <&3 &
cat >&3
wait
