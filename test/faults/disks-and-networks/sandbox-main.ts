import { serveSandbox } from '../../support/faults/serve-sandbox.ts';
import { FAULTS } from './faults.ts';
import { runNameCase } from './name-cases.ts';
import { checkRealLosses } from './real-losses.ts';
import { PHASES } from './phases.ts';
import { runCase, VICTIMS } from './run-case.ts';
import { SECOND_CLIENTS } from './testbed.ts';

/*
 * The first process of a sandbox. Arguments: the four parts of a `Case`, or `real-losses`, or `names` and one of the
 * `NAME_CASES`. Prints an `Outcome` as JSON.
 */

export interface Outcome {
  /** The findings of the checkers. */
  readonly problems: readonly string[];
  /** One line of figures. */
  readonly summary: string;
}

async function run(args: string[]): Promise<Outcome> {
  const [faultName, phaseName, victimName, clientName] = args;
  if (faultName === 'real-losses') return checkRealLosses();
  if (faultName === 'names') return { problems: await runNameCase(args[1]!), summary: '' };
  const fault = FAULTS.find(({ name }) => name === faultName);
  const phase = PHASES.find(({ name }) => name === phaseName);
  const victim = VICTIMS.find(name => name === victimName);
  const client = SECOND_CLIENTS.find(name => name === clientName);
  if (!(fault && phase && victim && client)) throw new Error(`no case ${args}`);
  return runCase({ fault, phase, victim, client });
}

await serveSandbox(run);
