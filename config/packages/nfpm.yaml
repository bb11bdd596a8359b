# The .deb and the .rpm, for nfpm. bin/build/linux-packages.mjs makes the files that `src` names, and sets the variables.
name: odradek
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The Odradek authors
license: Apache-2.0
description: |-
  Broker that speaks Apache Kafka's protocol
  The package has the server, its tools and its own
  ${BUNDLED_NODE}.

contents:
  - { src: lib, dst: /usr/lib/odradek, type: tree }
  - { src: commands/*, dst: /usr/bin/ }
  - { src: lib/config/systemd/odradek.service, dst: /usr/lib/systemd/system/odradek.service }
  - { src: needrestart.conf, dst: /etc/needrestart/conf.d/odradek.conf, type: config|noreplace }
  - { src: completions/bash, dst: /usr/share/bash-completion/completions/odradek }
  - { src: completions/fish, dst: /usr/share/fish/vendor_completions.d/odradek.fish }
  - { src: completions/zsh, dst: /usr/share/zsh/vendor-completions/_odradek, packager: deb }
  - { src: completions/zsh, dst: /usr/share/zsh/site-functions/_odradek, packager: rpm }
  - { src: copyright, dst: /usr/share/doc/odradek/copyright, packager: deb }
  - { dst: /usr/share/licenses/odradek, packager: rpm, type: dir }
  - { src: copyright, dst: /usr/share/licenses/odradek/copyright, packager: rpm, type: license }

# test/release/linux-hosts/packages.check.ts compares the libraries and their versions with the ELF files.
overrides:
  deb:
    depends: [libc6 (>= 2.28), libstdc++6 (>= 7), libgcc-s1 | libgcc1, libatomic1, passwd]
    suggests: [libgssapi-krb5-2]
    scripts:
      postinstall: scripts/after_install
      preremove: scripts/before_removal
      postremove: scripts/after_removal
  rpm:
    depends:
      - libc.so.6(GLIBC_2.28)(64bit)
      - libstdc++.so.6(CXXABI_1.3.11)(64bit)
      - libgcc_s.so.1()(64bit)
      - libatomic.so.1()(64bit)
      - /bin/sh
      - /usr/sbin/useradd
      - coreutils
      - grep
    suggests: [krb5-libs]
    scripts:
      preremove: scripts/before_removal
      postremove: scripts/after_removal

rpm:
  buildhost: localhost
  scripts:
    # During %post, the files that only the previous version has would still be there.
    posttrans: scripts/after_install
