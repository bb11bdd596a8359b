import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { preparedFolder } from '../../support/downloads/prepared-folder.ts';
import { toolsDirectory } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/** The administrator's account on every machine. It has sudo, and logs in to the other machines by ssh. */
export const OPERATOR = 'alice';

/** The packages of a small server. It has no Node and no Java. */
const INSTALLED = 'systemd-sysv dbus sudo curl ca-certificates iproute2 procps openssh-server openssl';

/** The packages in apt's cache, which `apt-get install` installs without a network. */
const OFFERED =
  'prometheus kcat jq nodejs libatomic1 python3-confluent-kafka bash-completion rpm needrestart faketime';

const SETUP = `
apt-get install -qq --download-only ${OFFERED}
useradd --create-home --shell /bin/bash ${OPERATOR}
echo '${OPERATOR} ALL=(ALL:ALL) NOPASSWD: ALL' >/etc/sudoers.d/${OPERATOR}
su - ${OPERATOR} -c '
  ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519
  cp .ssh/id_ed25519.pub .ssh/authorized_keys
  echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >.ssh/known_hosts'
systemctl mask console-getty.service apt-daily.timer apt-daily-upgrade.timer
: >/etc/resolv.conf
`;

/** Installs Debian 12 into a folder, once. Returns the root of its files, which all machines share as their lower layer. */
export async function fetchBaseSystem(): Promise<string> {
  await installSystemPackages('mmdebstrap', 'systemd-container', 'iproute2', 'e2fsprogs');
  const edition = createHash('sha256').update(INSTALLED).update(SETUP).digest('hex').slice(0, 8);
  const folder = await preparedFolder(join(toolsDirectory, `debian-${edition}`), async path => {
    const args = [
      ...['--mount', 'mmdebstrap', '--variant=minbase', `--include=${INSTALLED}`, '--skip=cleanup/apt'],
      ...['--aptopt=APT::Install-Recommends "false"', '--customize-hook=chroot "$1" sh -ec "$SETUP"'],
      ...['bookworm', join(path, 'root'), 'deb http://deb.debian.org/debian bookworm main'],
    ];
    await runCommand('unshare', args, { env: { ...process.env, SETUP }, timeoutMs: 600_000 });
  });
  return join(folder, 'root');
}
