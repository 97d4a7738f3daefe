#!/bin/bash
# gobuild.sh LINKFLAGS ARGUMENT...: runs go build with these flags for Go's linker. A packager's
# GOFLAGS and LDFLAGS come after the project's own, so they win.
#
# LDFLAGS may mix flags of Go's linker with those of the C linker, which dpkg-buildflags and rpm put
# there. The C linker runs only with CGO_ENABLED=1; by default the program is static.
set -euo pipefail
own=$1
shift
export CGO_ENABLED=${CGO_ENABLED:-0} GOFLAGS="-buildvcs=false -trimpath${GOFLAGS:+ $GOFLAGS}"

# split_words prints each word of its input on a line. Quotes keep words together, as they do for Go.
split_words() { xargs -r printf '%s\n'; }

# The option -ldflags below would replace one in GOFLAGS.
words=$({ split_words <<<"$GOFLAGS" | sed -nE 's/^--?ldflags=(all=)?//p'; printf '%s\n' "${LDFLAGS-}"; } | split_words)
for_go= for_c=
while IFS= read -r word; do
	case $word in
	'') ;;
	-extldflags) IFS= read -r word && for_c+=" $word" ;;
	-extldflags=*) for_c+=" ${word#*=}" ;;
	-z | -Xlinker) IFS= read -r value && for_c+=" $word $value" ;;
	-linkmode*) for_go+=" $word" ;;
	-[WLlfm]?* | -O* | -g* | -specs=* | --sysroot=* | -static* | -pie | -no-pie | -pipe | -pthread) for_c+=" $word" ;;
	*) for_go+=" '$word'" ;;
	esac
done <<<"$words"
if [ -n "$for_c" ] && [ "$CGO_ENABLED" = 1 ]; then own+=" -linkmode=external -extldflags '${for_c# }'"; fi

exec ${GO:-go} build -ldflags "$own$for_go" "$@"
