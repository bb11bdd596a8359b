import { clusterFindings } from '../../../diagnosis/migration/cluster-findings.ts';
import { surveyMigration } from '../../../diagnosis/migration/migration-survey.ts';
import { fileFindings } from '../../../diagnosis/migration/file-findings.ts';
import type { MigrationFinding } from '../../../diagnosis/migration/finding.ts';
import { misreadLines } from '../../../diagnosis/migration/misread-lines.ts';
import { configInput } from '../../../nodes/configuration-files.ts';
import { readFile } from '../../../nodes/node-context.ts';
import { heading, printJson, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { ExitCode } from './exit-codes.ts';
import { HELD_APIS } from '../../../diagnosis/health/survey.ts';
import { inspectFile } from '../../../nodes/check/inspect-file.ts';

interface CheckArguments extends AdminArguments {
  readonly config: string | undefined;
  readonly override: readonly string[];
  readonly json: boolean;
}

const EXIT_CODES = { ready: ExitCode.YES, blocked: ExitCode.NO, unknown: ExitCode.UNKNOWN } as const;

/** `odradek migrate check`. Resolves to the exit code. */
export async function checkMigration(context: ToolContext, args: CheckArguments): Promise<number> {
  const { config: file } = args;
  const { report, misread = [] } = file === undefined ? {} : await checkFile(context, file, args.override);
  const { clusterId, findings } = await withCluster(
    context,
    { ...args, separateApis: HELD_APIS },
    async client => {
      const survey = await surveyMigration(client);
      const ofFiles = report === undefined ? [] : fileFindings(context.runtime.disk, report, survey);
      return {
        clusterId: survey.clusterId,
        findings: [...(await clusterFindings(client, survey, report?.config)), ...misread, ...ofFiles],
      };
    },
  );
  const has = (result: MigrationFinding['result']): boolean => findings.some(each => each.result === result);
  const answer = has('blocker') ? 'blocked' : has('unknown') ? 'unknown' : 'ready';
  if (args.json) {
    printJson(context, { answer, clusterId, checkedFile: file ?? null, findings });
    return EXIT_CODES[answer];
  }
  printFindings(context, findings);
  context.print('');
  if (answer === 'blocked') context.print('Not ready: remove the blockers, then check again.');
  else if (answer === 'unknown') context.print('Not known to be ready: some parts could not be checked.');
  else context.print(file === undefined ? 'The cluster is ready.' : 'The cluster and this node are ready.');
  if (file === undefined) {
    context.print(
      'Secrets, key stores, directories and controllers are not checked: run this with -c FILE on each node.',
    );
  }
  return EXIT_CODES[answer];
}

/** Reads the file once, because it may be a pipe. */
async function checkFile(context: ToolContext, file: string, overrides: readonly string[]) {
  const bytes = readFile(context, file);
  const report = await inspectFile(context, configInput(context, file, overrides, bytes));
  return { report, misread: misreadLines(file, bytes) };
}

function printFindings(context: ToolContext, findings: readonly MigrationFinding[]): void {
  const rows = findings.map(({ result, subject, detail }) => [result, subject, detail]);
  printTable(context, ['result', 'of', 'detail'], rows);
  const advice = new Set(findings.flatMap(each => each.advice ?? []));
  if (advice.size === 0) return;
  context.print('');
  context.print(heading(context, 'What to do first'));
  for (const each of advice) context.print(`- ${each}`);
}
