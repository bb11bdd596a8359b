import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { temporaryFolder } from '../processes/broker-target.ts';
import { buildProgram } from '../checkout/built-program.ts';
import { atBroker, documentSnippets, type Snippet } from './document-snippets.ts';
import { projectRoot } from '../checkout/project.ts';
import { runCommand } from '../processes/run-command.ts';

buildProgram();

/* Runs the snippets of a manual with this version. `checkout` has the manual. */

/** The commands that ask a cluster. */
const QUESTIONS =
  /^(bin\/)?odradek(\.mjs)? (topic|produce|group|why|config(?! diff)|acl(?! why)|quota|quorum|feature|log-dir|txn|perf) /m;

/** Packages that the project does not have. */
const OTHER_PACKAGES = /@(opentelemetry|confluentinc|platformatic)\//;

/** A runbook begins with its title. Like the pages on the tier, the backup and erasure, it needs a cluster of its own. */
export function questionsOf(checkout: string): Snippet[] {
  return documentSnippets(checkout).filter(
    ({ place, text }) =>
      QUESTIONS.test(text) && !text.startsWith('# ') && !/TIERED-STORAGE|BACKUP|RESTORE|ERASURE/.test(place),
  );
}

export function programsOf(checkout: string): Snippet[] {
  return documentSnippets(checkout).filter(
    ({ language, text }) => language === 'js' && /^import /m.test(text) && !OTHER_PACKAGES.test(text),
  );
}

export async function runProgram({ text }: Snippet): Promise<void> {
  const cluster = await createCluster({ brokers: 1 });
  onTestFinished(() => cluster.close());
  // The package finds itself by its name there.
  const args = ['--input-type=module', '--eval', atBroker(text, cluster.bootstrapServers)];
  const env = { ...process.env, KAFKAJS_NO_PARTITIONER_WARNING: '1' };
  await runCommand(process.execPath, args, { cwd: projectRoot, env, timeoutMs: 150_000 });
}

/** Runs all of {@link questionsOf} as one script, on one cluster. */
export async function runQuestions(checkout: string): Promise<void> {
  const acls = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  };
  const cluster = await createCluster({ properties: acls });
  onTestFinished(() => cluster.close());
  const { path: root, remove } = temporaryFolder('snippets');
  onTestFinished(remove);
  writeFileSync(join(root, 'lines'), 'key:value\n');
  writeFileSync(join(root, 'server.properties'), readFileSync(join(checkout, 'config/server.properties')));
  // The address is that of this cluster, and what would read on ends with the three records that are there.
  const odradek = `odradek() {
        case "$*" in
          consume*-g*) set -- "$@" -n 3 ;;
          consume*) set -- "$@" --exit ;;
          'config check'*) '${process.execPath}' '${projectRoot}/bin/odradek.mjs' "$@"; return ;;
        esac
        '${process.execPath}' '${projectRoot}/bin/odradek.mjs' "$@" -b ${cluster.bootstrapServers}
      }`;
  const texts = questionsOf(checkout).map(({ text }) => text);
  expect(texts.length).toBeGreaterThan(3);
  let program = [odradek, ...texts].join('\n').replaceAll(/^bin\/odradek\.mjs /gm, 'odradek ');
  // It need not take long.
  program = program.replaceAll('-n 1000000', '-n 1000');
  await runCommand('sh', ['-e', '-c', program], { cwd: root, timeoutMs: 150_000 });
}
