import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { surveyMigration } from '../../../diagnosis/migration/migration-survey.ts';
import {
  type MigrationStatus,
  migrationStatus,
  nodeInQuestion,
  type StatusQuestion,
} from '../../../diagnosis/migration/migration-status.ts';
import { PRODUCT_NAMES, softwareText } from '../../../diagnosis/migration/node-software.ts';
import { isLasting } from '../../../diagnosis/obstacle.ts';
import { obstaclesToGoBack } from '../../../diagnosis/migration/way-back.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { ExitCode } from './exit-codes.ts';
import { HELD_APIS } from '../../../diagnosis/health/survey.ts';

interface StatusArguments extends AdminArguments {
  readonly controllerConfig: string | undefined;
  readonly node: number | undefined;
  readonly back: boolean;
  /** In seconds. */
  readonly wait: number;
  readonly allowPause: boolean;
  readonly json: boolean;
}

const LOOK_EVERY_MS = 250;

const EXIT_CODES: Readonly<Record<MigrationStatus['answer'], number>> = {
  stop: ExitCode.YES,
  done: ExitCode.YES,
  wait: ExitCode.NO,
  pause: ExitCode.NO,
  unknown: ExitCode.UNKNOWN,
};

/** `odradek migrate status`. Resolves to the exit code. */
export async function showStatus(context: ToolContext, args: StatusArguments): Promise<number> {
  const { node, allowPause, wait, controllerConfig } = args;
  if (!(wait >= 0)) throw new ToolError('--wait: it must be a number of seconds');
  if (node !== undefined && !Number.isInteger(node))
    throw new ToolError('--node: it must be the id of a node');
  const question: StatusQuestion = { target: args.back ? 'apache-kafka' : 'odradek', node, allowPause };
  const status = await withCluster(context, { ...args, separateApis: HELD_APIS }, client => {
    const ask = (controllers: ClusterClient): Promise<MigrationStatus> =>
      awaitAnswer(context, client, wait, async () => {
        const survey = await surveyMigration(client, controllers);
        const next = nodeInQuestion(survey, question);
        const ofStart = args.back && next !== null ? await obstaclesToGoBack(client, survey.nodes, next) : [];
        return migrationStatus(survey, question, ofStart);
      });
    if (controllerConfig === undefined) return ask(client);
    return withCluster(context, { ...args, commandConfig: controllerConfig }, ask);
  });
  if (args.json) printJson(context, status);
  else printStatus(context, status, question);
  return EXIT_CODES[status.answer];
}

/** Asks again while the answer is `wait` or no broker answers, for at most `seconds`. Prints each new reason. */
async function awaitAnswer(
  context: ToolContext,
  client: ClusterClient,
  seconds: number,
  ask: () => Promise<MigrationStatus>,
): Promise<MigrationStatus> {
  const { clock } = context.runtime;
  const deadlineMs = clock.monotonicMs() + seconds * 1000;
  for (let shown = ''; ; await client.pause(LOOK_EVERY_MS)) {
    let reason: string;
    try {
      const status = await ask();
      if (status.answer !== 'wait' || clock.monotonicMs() >= deadlineMs) return status;
      reason = status.obstacles.find(({ kind }) => kind === 'wait')!.reason;
    } catch (error) {
      if (!(error instanceof KafkaError) || isLasting(error) || clock.monotonicMs() >= deadlineMs)
        throw error;
      reason = error.message;
    }
    if (reason !== shown) context.complain(`Waiting: ${reason}`);
    shown = reason;
  }
}

function printStatus(context: ToolContext, status: MigrationStatus, question: StatusQuestion): void {
  const rows = status.nodes.map(({ id, address, software, broker, controller }) => [
    String(id),
    address ?? '',
    software === null ? 'unknown' : softwareText(software),
    broker ?? '',
    controller ?? '',
  ]);
  printTable(context, ['node', 'address', 'runs', 'broker', 'controller'], rows);
  context.print('');
  context.print(conclusionOf(status, question));
  for (const { reason } of status.obstacles) context.print(`- ${reason}`);
}

function conclusionOf({ answer, next, obstacles }: MigrationStatus, { target }: StatusQuestion): string {
  switch (answer) {
    case 'done':
      return `All nodes run ${PRODUCT_NAMES[target]} and are in sync.`;
    case 'stop':
      return `Node ${next} may be stopped${obstacles.length === 0 ? '.' : ', with the interruptions that you have allowed:'}`;
    case 'wait':
      return next === null ? 'The cluster is not in sync yet:' : `Do not stop node ${next} yet:`;
    case 'pause':
      return `A stop of node ${next} interrupts clients. Add replicas or voters, or accept it with --allow-pause:`;
    case 'unknown':
      return next === null
        ? 'The state of the move is not known:'
        : `It is not known whether node ${next} may be stopped:`;
  }
}
