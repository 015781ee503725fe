#!/bin/sh
# Builds a working copy for the commands in bin, if anything has changed since the last build. This check is
# in shell because starting Node.js for it took a third of the run time of many commands.
here=$(CDPATH= cd -- "$(dirname -- "$0")/.." && pwd) && cd "$here" || exit 70
built=dist/.build/as-of
# Any timestamp change triggers a build, including that of a folder after a deletion. So does an error from `find`.
if [ -f "$built" ]; then
  changed=$(find src scenarios tools bench test/soak examples scripts package.json package-lock.json tsconfig.json tsconfig.base.json \
    -cnewer "$built" 2>&1 | head -n 1)
  [ -n "$changed" ] || exit 0
fi
exec node scripts/build.mjs
