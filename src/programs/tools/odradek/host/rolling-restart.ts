import { VERSION } from '../../../../common/base/version.ts';
import { versionOf } from '../../../../common/client/admin/describe-broker.ts';
import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import { withLastWords } from '../../frame/last-words.ts';
import { ifGiven } from '../../../diagnosis/refusals.ts';
import { processOf, supervisorOf } from '../../../nodes/host/host-nodes.ts';
import { Maintenance } from '../../../nodes/maintenance/maintenance.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { stopProcesses } from '../server/server-stop.ts';
import { type HostAccess, type HostClient, isInSync, withHost } from './host-client.ts';
import { waitPatiently } from '../../../nodes/maintenance/patient-wait.ts';
import { enterCluster } from '../../../diagnosis/health/survey.ts';
import { within } from '../../../../common/runtime/waits.ts';
import { requireAbleToStart } from '../../../nodes/maintenance/start-check.ts';

const STOP_SECONDS = 120;
/** A broker that has not shown within this time that it is in sync restarts early. */
const ORDER_MS = 3_000;

/**
 * Restarts the running nodes one at a time, as `odradek node restart` does with a service. The supervisor starts each
 * node again. Nodes that are not in sync go first, because the restart may be their repair. The first node, which may
 * be the controller, otherwise restarts last.
 */
export async function restartInTurn(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  { login, timeout }: HostAccess,
): Promise<void> {
  const running = nodes.filter(node => processOf(context, node) !== undefined).toReversed();
  if (running.length === 0)
    throw new ToolError("none of the brokers runs: start them with 'odradek host start'");
  if (supervisorOf(context, nodes[0]!) === undefined) {
    throw new ToolError(
      "the brokers run without 'odradek host start', so nothing would start this " +
        'version in their place. Stop what runs them and start it again; for a service: systemctl restart odradek',
    );
  }
  await requireAbleToStart(context, running);
  await withHost(context, running, login, async host => {
    await waitPatiently(context, timeout, { reason: 'no broker answers' }, async () => {
      await enterCluster(host.client);
      await host.checkRights();
      return undefined;
    });
    const inSync = await Promise.all(
      running.map(node => within(context.runtime.timers, ORDER_MS, ifGiven(isInSync(host, node)))),
    );
    const inOrder = [
      ...running.filter((_, slot) => !inSync[slot]),
      ...running.filter((_, slot) => inSync[slot]),
    ];
    for (const node of inOrder) {
      const { nodeId } = node.config;
      const maintenance = new Maintenance(context, host.client, [nodeId], timeout);
      const bootstrapServer = formatHostAndPort(host.addressOf(node));
      const commandConfig = login.isOwn ? 'ADMIN_FILE' : login.file;
      const undrain = suggestFor({ bootstrapServer, commandConfig })('odradek node undrain', [nodeId]);
      await withLastWords(
        context,
        () => maintenance.linesOfInterruption(undrain),
        () => restartOne(context, host, node, maintenance),
      );
    }
  });
}

async function restartOne(
  context: ToolContext,
  host: HostClient,
  node: SupervisedNode,
  maintenance: Maintenance,
): Promise<void> {
  const { nodeId } = node.config;
  await maintenance.drain();
  const before = processOf(context, node);
  await maintenance.restart({
    awaited: [nodeId],
    async run() {
      context.print(`Restarting broker ${nodeId}`);
      await stopProcesses(context, before === undefined ? [] : [before], 'SIGTERM', STOP_SECONDS);
    },
    async lack() {
      const now = processOf(context, node);
      return now === undefined || now === before
        ? { reason: `broker ${nodeId} has not come back` }
        : undefined;
    },
  });
  context.print(`Broker ${nodeId} is in sync again`);
  await checkVersion(context, host, node);
}

/** A restart by a newer version is an upgrade. It has failed if the node came back with the old version. */
async function checkVersion(
  context: ToolContext,
  { client, addressOf }: HostClient,
  node: SupervisedNode,
): Promise<void> {
  const { config } = node;
  const version = await versionOf(client, config.nodeId, addressOf(node));
  if (version === null)
    context.complain(`Broker ${config.nodeId} does not tell its version: it is not checked`);
  if (version === null || version === VERSION) return;
  throw new ToolError(
    `broker ${config.nodeId} runs version ${version} again, and this command is version ${VERSION}; the other brokers ` +
      "go on as they are. Brokers start from the path by which 'odradek host start' was called: let that path lead " +
      'to this version, then run this again',
  );
}
