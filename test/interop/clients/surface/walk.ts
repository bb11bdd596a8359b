import { join } from 'node:path';
import { expect } from 'vitest';
import { toolsDirectory } from '../../../support/checkout/project.ts';
import { runCommand } from '../../../support/processes/run-command.ts';

/** One call of a public method of a client. */
export interface Call {
  /** `Class.method`, as the client's manual names it. */
  readonly method: string;
  /** What is special about the arguments; empty for an ordinary call. */
  readonly case: string;
  /** `ok`, the name of Kafka's error or that of the exception, or `not walked`. */
  readonly outcome: string;
  readonly text: string;
  readonly ms: number;
}

/** Runs a program that prints each call as a line of JSON; other lines are a client's own log. */
export async function runWalk(
  file: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<Call[]> {
  const options = {
    timeoutMs: 280_000,
    env: { ...process.env, PYTHONPYCACHEPREFIX: join(toolsDirectory, 'python-cache'), ...env },
  };
  const { stdout } = await runCommand(file, args, options);
  const lines = stdout.split('\n').filter(line => line.startsWith('{"method"'));
  return lines.map(line => JSON.parse(line) as Call);
}

/**
 * Every call ends well but for those in `failures`: from `method` or `method (case)` to the outcome.
 * Exactly these must fail, and with exactly this outcome.
 */
export function expectOutcomes(calls: readonly Call[], failures: Readonly<Record<string, string>>): void {
  const found = calls.filter(({ outcome }) => outcome !== 'ok');
  const named = found.map(call => {
    const name = call.case === '' ? call.method : `${call.method} (${call.case})`;
    return [name, failures[name] === call.outcome ? call.outcome : `${call.outcome}: ${call.text}`];
  });
  expect(Object.fromEntries(named)).toEqual(failures);
  expect(calls.length).toBeGreaterThan(Object.keys(failures).length);
}
