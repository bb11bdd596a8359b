import { onTestFinished } from 'vitest';
import { buildProgram } from '../../support/checkout/built-program.ts';
import { installDelayLine } from '../../support/distance/far-hosts.ts';
import { Sandbox } from '../../support/faults/sandbox.ts';
import type { CaseName } from './cases.ts';

/** Runs a case of cases.ts in a sandbox, prints its figures, and returns them. Rejects if the case fails. */
export async function runCase(name: CaseName): Promise<string> {
  buildProgram();
  await installDelayLine();
  const sandbox = await Sandbox.of<string>('test/faults/distance/cases.ts');
  onTestFinished(() => sandbox.remove());
  const figures = await sandbox.run(name);
  console.log(figures);
  return figures;
}
