import { ToolError } from '../../../common/base/tool-error.ts';
import type { Account, Administration } from '../../../common/runtime/administration.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { succeed } from './installation.ts';
import { DROP_IN, isWithin, SERVICE, SERVICE_USER, STATE_DIRECTORY } from '../layout.ts';

/* The unit of systemd that runs the node. */

const JOURNAL_LINES = 15;
const MOUNTS_COMMENT = '# These disks were mounted when the node was installed: ';

export function unitProperty(admin: Administration, unit: string, name: string): Promise<string> {
  return succeed(admin, 'systemctl', 'show', unit, `--property=${name}`, '--value');
}

/** Whether a unit has a process. */
export async function runs(admin: Administration, unit: string): Promise<boolean> {
  return (await unitProperty(admin, unit, 'MainPID')) !== '0';
}

/** Returns the account of the service. Throws {@link ToolError} unless root runs this on a machine with the package. */
export async function serviceAccount(admin: Administration): Promise<Account> {
  if (!admin.isRoot) throw new ToolError('only root can install a node: run this with sudo');
  const unit = await admin.run('systemctl', ['show', SERVICE, '--property=LoadState', '--value']);
  if (unit.exitCode !== 0)
    throw new ToolError(
      `a node is installed as a service of systemd, which does not run here: ${unit.errorOutput.trim()}`,
    );
  const [name, , uid, gid] = (await admin.run('getent', ['passwd', SERVICE_USER])).output.split(':');
  if (unit.output.trim() === 'masked')
    throw new ToolError(`${SERVICE}.service is masked. To let it run: systemctl unmask ${SERVICE}`);
  if (unit.output.trim() !== 'loaded' || gid === undefined) {
    throw new ToolError(
      `this machine lacks ${SERVICE}.service or the user ${SERVICE_USER}. Install the .deb or the .rpm first`,
    );
  }
  return { name: name!, uid: Number(uid), gid: Number(gid) };
}

/** The variables that the unit and its drop-ins give to the service. */
export async function serviceEnvironment(admin: Administration, disk: Disk): Promise<Record<string, string>> {
  const words = (await unitProperty(admin, SERVICE, 'Environment')).match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? [];
  const assignments = words.map(word => word.replace(/^"(.*)"$/s, '$1').replace(/\\(.)/g, '$1'));
  for (const line of (await unitProperty(admin, SERVICE, 'EnvironmentFiles')).split('\n')) {
    const path = line.replace(/ \(ignore_errors=\w+\)$/, '');
    if (path === '' || disk.statSync(path) === undefined) continue;
    const lines = disk.readFileSync(path).toString().split('\n');
    assignments.push(...lines.map(each => each.trim().replace(/=(["'])(.*)\1$/, '=$2')));
  }
  const pairs = assignments.map(each => /^(\w+)=(.*)$/s.exec(each)).filter(match => match !== null);
  return Object.fromEntries(pairs.map(([, name, value]) => [name!, value!]));
}

function word(path: string): string {
  return JSON.stringify(path).replaceAll('%', '%%');
}

/** The lines of `[Unit]` that let a unit start after the disk of the metadata log and the shared file systems. */
export function mountDependencies(metadataDirectory: string): string {
  return `RequiresMountsFor=${word(metadataDirectory)}\nAfter=remote-fs.target`;
}

/** The text of the drop-in that lets the service write its directories and its store, after they are mounted. */
export function dropInText(
  directories: readonly string[],
  store: string | undefined,
  mountPoints: readonly string[],
): string {
  const outside = directories.filter(path => !isWithin(path, STATE_DIRECTORY));
  // A node serves its clients without the store, and without one of its log directories.
  const writable = [...outside, ...(store === undefined ? [] : [store])].map(path => word(`-${path}`));
  return [
    "# 'odradek node install' writes this file. Put changes of your own into another one: systemctl edit odradek",
    MOUNTS_COMMENT + JSON.stringify(mountPoints),
    '[Unit]',
    mountDependencies(directories[0]!),
    '[Service]',
    ...(writable.length > 0 ? [`ReadWritePaths=${writable.join(' ')}`] : []),
    '',
  ].join('\n');
}

/** The mount points that held the node's directories at the last installation. */
export function mountPointsOfDropIn(disk: Disk): string[] {
  if (disk.statSync(DROP_IN) === undefined) return [];
  const lines = disk.readFileSync(DROP_IN).toString().split('\n');
  const line = lines.find(each => each.startsWith(MOUNTS_COMMENT));
  try {
    return (JSON.parse(line!.slice(MOUNTS_COMMENT.length)) as unknown[]).map(String);
  } catch {
    throw new ToolError(
      `${DROP_IN} was edited, and no longer says which disks the node has. Check that they are mounted, remove the ` +
        'file, and run this again',
    );
  }
}

/** Starts the service. Throws {@link ToolError} with the end of its log if it cannot start. */
export async function startService(admin: Administration): Promise<void> {
  await admin.run('systemctl', ['reset-failed', SERVICE]);
  const { exitCode, errorOutput } = await admin.run('systemctl', ['start', SERVICE]);
  if (exitCode !== 0) throw await serviceFailure(admin, errorOutput);
}

export async function serviceFailure(admin: Administration, otherwise = ''): Promise<ToolError> {
  const flags = [
    `--unit=${SERVICE}`,
    '--priority=warning',
    `--lines=${JOURNAL_LINES}`,
    '--output=cat',
    '--since=-2min',
  ];
  // The last words of the process may not have reached the journal yet.
  await admin.run('journalctl', ['--sync']);
  const log = (await admin.run('journalctl', flags)).output.trim() || otherwise.trim();
  return new ToolError(`the node does not run. Correct the cause, and run this again:\n${log}`);
}
