import type { Administration } from '../../../common/runtime/administration.ts';
import { type Installation, succeed } from './installation.ts';
import { KEY_DIRECTORY, SERVICE } from '../layout.ts';
import { place } from './placed-files.ts';
import { mountDependencies, runs } from './service.ts';

/*
 * An installation that must wait for the other machines goes on in a unit of its own, which survives a reboot. The unit
 * is removed as soon as the disk is formatted, so that it never formats a later disk.
 */

export const WAITING_UNIT = `${SERVICE}-install`;
/** This variable is set in {@link WAITING_UNIT}. */
export const WAITING_VARIABLE = 'ODRADEK_INSTALL_WAITS';
const PATH = `/etc/systemd/system/${WAITING_UNIT}.service`;

/** `ignored` are the values of `--ignore`. */
export async function startWaitingUnit(
  installation: Installation,
  ignored: readonly string[],
): Promise<void> {
  const { admin, config } = installation;
  const text = `# 'odradek node install' has written this file, and removes it when the node is formatted.
[Unit]
Description=Odradek formats and starts its node when the other controllers answer
Wants=network-online.target
After=network-online.target
${mountDependencies(admin.realPath(config.metadataLogDir))}

[Service]
ExecStart=${['odradek node install', ...ignored.map(check => `--ignore ${check}`)].join(' ')}
Environment=${WAITING_VARIABLE}=1
WorkingDirectory=${KEY_DIRECTORY}
SyslogIdentifier=${WAITING_UNIT}

[Install]
WantedBy=multi-user.target
`;
  place(installation, PATH, text, { uid: 0, gid: 0, mode: 0o644 });
  await succeed(admin, 'systemctl', 'enable', WAITING_UNIT);
  await admin.run('systemctl', ['reset-failed', WAITING_UNIT]);
  await succeed(admin, 'systemctl', 'start', WAITING_UNIT);
}

/** The unit may have finished and removed itself, and systemd refuses to stop an unknown unit. */
export async function stopWaitingUnit(admin: Administration): Promise<void> {
  try {
    await succeed(admin, 'systemctl', 'stop', WAITING_UNIT);
  } catch (error) {
    if (await runs(admin, WAITING_UNIT)) throw error;
  }
}

/** Does not stop the unit, which may be the caller. */
export async function removeWaitingUnit({ context, admin }: Installation): Promise<void> {
  const { disk } = context.runtime;
  if (disk.statSync(PATH) === undefined) return;
  await succeed(admin, 'systemctl', 'disable', '--no-reload', WAITING_UNIT);
  disk.removeFileSync(PATH);
  await admin.run('systemctl', ['reset-failed', WAITING_UNIT]);
  await succeed(admin, 'systemctl', 'daemon-reload');
}
