#!/bin/sh
# Starts and stops services as daemons, from any directory: dlog-daemon.sh start|stop SERVICE [arguments]
here=$(CDPATH= cd -- "$(dirname -- "$(readlink -f -- "$0")")/.." && pwd) || exit 70
if [ -f "$here/scripts/build.mjs" ] && [ -d "$here/src" ]; then
  sh "$here/scripts/build-if-changed.sh" || exit 70
fi
if [ -f "$here/conf/dlogenv.sh" ]; then
  # Variables that are already set take precedence.
  environment=$(export -p)
  DL_HOME=$here
  set -a
  . "$here/conf/dlogenv.sh"
  set +a
  eval "$environment"
fi
exec node "$here/dist/cli/dlog-daemon.js" "$@"
