import { join } from 'node:path';
import {
  compileAgainst,
  fetchJavaClient,
  JAVA_FLAGS,
  NEWEST_JAVA_CLIENT,
} from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/** Runs a class of `java/` with the newest Java client. `words` are flags, the class and its arguments. */
export async function runProgram(words: readonly string[], input = ''): Promise<string> {
  const libraries = await fetchJavaClient(NEWEST_JAVA_CLIENT);
  const classPath = await compileAgainst(
    libraries,
    join(projectRoot, 'test/interop/kerberos/java'),
    'kerberos',
  );
  return (await runCommand('java', [...JAVA_FLAGS, '-cp', classPath, ...words], { input })).stdout;
}
