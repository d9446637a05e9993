# shellcheck shell=bash disable=SC2034 # the scripts that source this file read its variables
# Installs what .ci/run and .ci/release-check need. Both source this file in the root of the repository.

GOLANGCI_LINT=v2.16.0
GOFUMPT=v0.12.0
GOTESTSUM=v1.13.0
RUFF=0.17.8
UV=0.14.1
AXE_CORE=4.14.2
TYPESCRIPT=7.1.2

# The environment of the Python tests, for the Python of .python-version. Keras needs h5py, which has no build for 3.15.
LIBRARIES=(
  'torch==2.16.*' 'jax==0.12.*' pip
  'accelerate==1.16.*' 'datasets==5.3.*' 'lightning==2.6.*' 'peft==0.22.*' 'transformers==5.27.*' 'trl==1.21.*'
  'deepspeed==0.20.*' 'keras==3.16.*' 'sentence-transformers==6.3.*' bitsandbytes pytest pytest-xdist tensorboard uv
  'opacus==1.6.*' 'ipykernel==7.4.*' 'jupyter_client==8.10.*' 'schedulefree==1.4.*'
  'lion-pytorch==0.2.*' 'prodigyopt==1.1.*'
  'wandb==0.32.*' 'mlflow-skinny==3.19.*'
)

# What takes minutes to make again is kept here, for all clones.
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/starling-ci

PATH+=":$PWD/bin/prometheus/usr/bin" # see programs
mkdir -p bin
export CGO_ENABLED=0 # as in a release, so that installs finds the compiled dependencies in the cache

# tool installs a program at a version once, into the ignored bin/.
tool() { # name version package
  local program="bin/$1-$2"
  if [[ ! -x $program ]]; then
    GOGC=400 GOBIN="$PWD/bin/install" go install "$3@$2"
    mv "bin/install/$1" "$program"
    rmdir bin/install
  fi
}

tools() { # golangci-lint takes minutes to compile
  tool golangci-lint "$GOLANGCI_LINT" github.com/golangci/golangci-lint/v2/cmd/golangci-lint
  tool gofumpt "$GOFUMPT" mvdan.cc/gofumpt
}

# apt_install installs Debian packages. Only one call may run at a time.
apt_install() {
  apt_update
  DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "$@"
}

apt_update() {
  if [[ -z ${apt_updated-} ]]; then
    apt-get update -q
    apt_updated=1
  fi
}

emulator() { hash qemu-aarch64 2>/dev/null || apt_install qemu-user; }

network_programs() {
  hash make ip tc nft conntrack ssh crontab 2>/dev/null || apt_install make iproute2 nftables conntrack openssh-client cron
  if [[ ! -x /usr/sbin/sshd ]]; then
    mkdir -p /etc/ssh
    touch /etc/ssh/sshd_not_to_be_run # Debian's service then never starts; the tests run their own sshd
    apt_install openssh-server
  fi
}

# programs installs a browser and promtool. Debian's prometheus is only unpacked, because installing it starts a service.
programs() {
  if ! hash chromium 2>/dev/null || [[ ! -f /usr/share/fonts/truetype/dejavu/DejaVuSans.ttf ]]; then
    apt_install chromium fonts-dejavu-core
  fi
  if ! hash promtool 2>/dev/null; then
    apt_update
    rm -rf bin/prometheus
    mkdir -p bin/prometheus
    (cd bin/prometheus && apt-get download -q prometheus && dpkg -x prometheus_*.deb . && rm prometheus_*.deb)
  fi
}

# npm_package installs a package from npm once, into bin/NAME-VERSION/node_modules.
npm_package() { # name version
  local dir="bin/$1-$2"
  if [[ ! -d $dir/node_modules/$1 ]]; then
    hash npm 2>/dev/null || apt_install npm
    npm install --loglevel=error --no-audit --ignore-scripts --prefix "$dir" "$1@$2"
  fi
}

axe() {
  npm_package axe-core "$AXE_CORE"
  cp "bin/axe-core-$AXE_CORE/node_modules/axe-core/axe.min.js" bin/
}

# packages installs Debian's Python, with the oldest PyTorch that the package supports, and mypy. PYTHON makes the Go
# tests that need them fail where they would be skipped.
packages() {
  export PYTHON=/usr/bin/python3
  if ! "$PYTHON" -c 'import ensurepip, mypy, numpy, pip, pytest, torch' 2>/dev/null ||
    [[ ! -d /usr/share/datasets/fashion-mnist ]]; then
    apt_install python3-{mypy,numpy,pip,pytest,torch,venv} dataset-fashion-mnist
  fi
  "$PYTHON" -m compileall -q python/starling # the tests write no bytecode, and each script would compile the package
}

# from_pypi installs a program at a version once, into bin/NAME-VERSION.
from_pypi() { # name version
  if [[ ! -x bin/$1-$2/bin/$1 ]]; then
    /usr/bin/python3 -m pip install --quiet --upgrade --only-binary :all: --target "bin/$1-$2" "$1==$2" >&2
  fi
}

# libraries installs each choice of Python and LIBRARIES once, and links bin/current to it.
libraries() {
  local dir
  dir=$CACHE/python-$(cksum <<<"$(<.python-version) ${LIBRARIES[*]}" | cut -d' ' -f1)
  if [[ ! -f $dir/installed ]]; then
    install_libraries "$dir"
  fi
  if [[ ! bin/current -ef $dir ]]; then
    rm -rf bin/current
    ln -s "$dir" bin/current
  fi
}

# install_libraries uses uv, which reads .python-version and downloads that Python if the machine lacks it.
install_libraries() {
  local dir=$1 uv=bin/uv-$UV/bin/uv
  packages
  from_pypi uv "$UV"
  "$uv" venv --quiet --system-certs --clear --no-project "$dir"
  "$uv" pip install --quiet --system-certs --python "$dir" "${LIBRARIES[@]}"
  touch "$dir/installed"
}

run_ruff() {
  from_pypi ruff "$RUFF"
  "bin/ruff-$RUFF/bin/ruff" "$@" --no-cache --config ruff.toml
}
