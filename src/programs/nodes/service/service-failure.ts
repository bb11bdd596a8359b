import { spawnSync } from 'node:child_process';
import { INSTALLED_BUNDLE, SERVICE } from '../layout.ts';
import { Mounts } from '../install/mounts.ts';
import type { NodeContext } from '../node-context.ts';
import { SUPERVISED_VARIABLE } from '../supervised-node.ts';
import { statusChannel } from './service-reporter.ts';
import { isPermanent, PERMANENT_EXIT_CODE } from './start-failures.ts';

const SYSTEMCTL_MS_MAX = 5_000;

/**
 * Reports a failed start to systemd, and returns the exit code. Without a unit of `Type=notify` it is always 1.
 */
export async function reportFailure(context: NodeContext, error: unknown): Promise<number> {
  const channel = statusChannel(context);
  if (channel === undefined) return 1;
  const text = (error instanceof Error ? error.message : String(error)).replace(/\s*\n\s*/g, ' ');
  // The reason is in the log too, so a lost message needs no warning.
  await channel({ phase: 'ended', text }, false).catch(() => {});
  if (!isPermanent(error)) return 1;
  if (context.environment[SUPERVISED_VARIABLE] === '1') return PERMANENT_EXIT_CODE;
  const late = lateCause(context, text);
  const unit = /[^/]+\.service$/m.exec(textOf(context, '/proc/self/cgroup'))?.[0] ?? SERVICE;
  if (late === undefined && /not formatted|EACCES/.test(text) && hasBundle(context))
    context.complain(
      "On this machine, 'sudo odradek node install' formats a new disk safely, and corrects the owners.",
    );
  context.complain(
    late === undefined
      ? `The service is not started again by itself. Correct this, then run: systemctl start ${unit}`
      : `The service is started again, because ${late}`,
  );
  return late === undefined ? PERMANENT_EXIT_CODE : 1;
}

/** A disk that is not mounted yet looks like a missing file or an unformatted directory. */
function lateCause(context: NodeContext, message: string): string | undefined {
  // The sandbox of the service has further mounts of its own.
  const mounted = textOf(context, '/proc/1/mounts') || textOf(context, '/proc/self/mounts');
  const mounts = new Mounts(mounted, textOf(context, '/etc/fstab'));
  const paths = message.match(/(?<=^|[\s'])\/[^\s:,']+/g) ?? [];
  const [mount] = paths.flatMap(path => mounts.missingAbove(path) ?? []);
  if (mount !== undefined) return `${mount} of /etc/fstab is not mounted`;
  const { stdout } = spawnSync('systemctl', ['is-system-running'], { timeout: SYSTEMCTL_MS_MAX });
  return /^(initializing|starting)/.test(String(stdout)) ? 'the machine is still booting' : undefined;
}

function hasBundle({ runtime }: NodeContext): boolean {
  try {
    return runtime.disk.statSync(INSTALLED_BUNDLE) !== undefined;
  } catch {
    return false;
  }
}

/** Returns '' for a file that cannot be read. */
function textOf({ runtime }: NodeContext, path: string): string {
  try {
    return runtime.disk.readFileSync(path).toString();
  } catch {
    return '';
  }
}
