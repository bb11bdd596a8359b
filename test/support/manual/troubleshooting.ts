import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { projectRoot } from '../checkout/project.ts';
import type { CommandResult } from '../processes/run-command.ts';
import { untilPasses } from '../runner/until.ts';

/** Runs a command of the page against the cluster of a test. */
export type Terminal = (command: string) => Promise<CommandResult>;

/** An entry of docs/operators/TROUBLESHOOTING.md. Its commands begin with `$ `, and their output follows them. */
export class TroubleshootingEntry {
  private readonly diagnosis: string;
  private readonly remedy: string;

  constructor(heading: string) {
    const page = readFileSync(join(projectRoot, 'docs/operators/TROUBLESHOOTING.md'), 'utf8');
    const text = page.split(/^#+ /m).find(section => section.startsWith(`${heading}\n`));
    const [diagnosis, remedy] = text?.split('**Fix.**') ?? [];
    if (!diagnosis?.includes('\n$ ') || remedy === undefined)
      throw new Error(`the page has no entry '${heading}' with a command and a fix`);
    this.diagnosis = diagnosis;
    this.remedy = remedy;
  }

  expectClientError(client: string, output: string): void {
    expectExcerpt(output, new RegExp(`^${client}:(.*)`, 'm').exec(this.diagnosis)![1]!);
  }

  /** Repeats each command before the fix until it prints what the page shows. */
  async diagnose(terminal: Terminal): Promise<void> {
    for (const { command, shown } of commandsIn(this.diagnosis)) {
      const look = async (): Promise<void> => {
        const { stdout, stderr } = await terminal(command);
        expectExcerpt(stdout + stderr, shown);
      };
      await untilPasses(look, { timeout: 90_000, interval: 1_000 });
    }
  }

  /** Runs each command of the fix once. */
  async fix(terminal: Terminal): Promise<void> {
    for (const { command, shown } of commandsIn(this.remedy)) {
      const { exitCode, stdout, stderr } = await terminal(command);
      expect(exitCode, `${command}\n${stdout}${stderr}`).toBe(0);
      expectExcerpt(stdout + stderr, shown);
    }
  }
}

function commandsIn(text: string): { command: string; shown: string }[] {
  return Array.from(text.matchAll(/^\$ (.*)\n([\s\S]*?)(?=^\$ |^```)/gm), ([, command, shown]) => ({
    command: command!,
    shown: shown!,
  }));
}

/** Masks the parts that differ between runs: paths, addresses, numbers and the width of columns. */
function masked(text: string): string {
  return text
    .replace(/(?<=^|[\s'"(])\/[\w./-]*\w/g, 'PATH')
    .replace(/localhost|127\.0\.0\.1/g, 'HOST')
    .replace(/\d+(\.\d+)?/g, 'N')
    .replace(/\s+/g, ' ')
    .trim();
}

/** `...` in the excerpt stands for any text. */
function expectExcerpt(output: string, excerpt: string): void {
  let rest = masked(output);
  for (const part of excerpt.split('...').map(masked)) {
    if (!rest.includes(part)) throw new Error(`the page shows '${part}', but the output is:\n${output}`);
    rest = rest.slice(rest.indexOf(part) + part.length);
  }
}
