import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { runOdradek } from '../../../../../src/programs/tools/odradek/odradek-command.ts';

/** A temporary folder in which commands run in this process. It is removed after the test. */
export function workstation() {
  const root = mkdtempSync(join(tmpdir(), 'odradek-workstation-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  let lines: string[] = [];
  const context = {
    runtime: new NodeRuntime(),
    workingDirectory: root,
    hostName: 'workstation',
    environment: {},
    terminal: false,
    print: (line: string) => void lines.push(line),
    complain: (line: string) => void lines.push(line),
  };
  return {
    root,
    context,
    read: (path: string): string => readFileSync(join(root, path), 'utf8'),
    /** Returns what the command prints. Rejects with its error. */
    async odradek(...words: string[]): Promise<string> {
      lines = [];
      await runOdradek(
        words.flatMap((each, index) => (index === 0 ? each.split(' ') : each)),
        '0',
        context,
        () => {},
      );
      return lines.join('\n');
    },
  };
}
