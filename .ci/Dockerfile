# A Debian 12 machine for .ci/run, which installs the rest. The workflows in .github/ build and run it.
FROM node:24-bookworm
COPY --from=golang:1.26-bookworm /usr/local/go /usr/local/go
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/micromamba
ENV PATH=/usr/local/go/bin:$PATH
RUN apt-get update \
  && apt-get install -y --no-install-recommends openjdk-17-jdk-headless maven python3-dev python3-pip python3-venv \
  && npm install --global npm@11 \
  && git config --system safe.directory /odradek
WORKDIR /odradek
