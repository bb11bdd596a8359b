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

// Process 1 shows that this is a sandbox. Anywhere else the case would change the machine's network and mounts.
if (process.pid !== 1) throw new Error('this program runs only in the namespaces that sandbox.ts makes');
// The test holds standard input open. If the test is killed, the sandbox ends too.
process.stdin.on('end', () => process.exit(1)).resume();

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

const outcome = await run(process.argv.slice(2));
process.stdout.write(JSON.stringify(outcome), () => process.exit(0));
