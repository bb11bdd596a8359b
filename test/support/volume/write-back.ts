import { runCommand } from '../processes/run-command.ts';

/** Waits until the file system of a path has no dirty pages. */
export async function writeBack(path: string): Promise<void> {
  await runCommand('sync', ['--file-system', path], { timeoutMs: 600_000 });
}
