# A Debian 12 machine for .ci/run, which installs the rest. The workflows in .github/ build and run it.
FROM node:26-bookworm
COPY --from=golang:1.27-bookworm /usr/local/go /usr/local/go
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/micromamba
# The compiler uses Debian's headers and libraries.
RUN micromamba create -y -p /opt/tools -c conda-forge python=3.14 pip openjdk=25 maven=3.10 gcc_impl_linux-64=16 \
  && for name in python3 java javac jar keytool mvn; do ln -s /opt/tools/bin/$name /usr/local/bin/; done \
  && printf '#!/bin/sh\nexec /opt/tools/bin/x86_64-conda-linux-gnu-gcc --sysroot=/ "$@"\n' >/usr/local/bin/gcc \
  && chmod +x /usr/local/bin/gcc \
  && apt-get update \
  && git config --system safe.directory /odradek
ENV PATH=/usr/local/go/bin:$PATH
WORKDIR /odradek
