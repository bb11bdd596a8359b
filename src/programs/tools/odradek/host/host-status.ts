import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import { versionOf } from '../../../../common/client/admin/describe-broker.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { printJson, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type HostClient, type HostLogin, isInSync, withHost } from './host-client.ts';
import { hasReplicas, processOf, supervisorOf } from '../../../nodes/host/host-nodes.ts';
import { isRefusal } from '../../../diagnosis/refusals.ts';

interface BrokerStatus {
  readonly id: number;
  readonly address: string;
  readonly pid: number | null;
  readonly state: 'in sync' | 'not in sync' | 'does not answer' | 'not running' | 'not running, no replicas';
  readonly version: string | null;
}

/** `odradek host status`. Resolves to 0 if the supervisor runs, and each broker is in sync or has nothing to serve. */
export async function printHostStatus(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  { login, json }: { readonly login: HostLogin; readonly json: boolean },
): Promise<number> {
  const pid = supervisorOf(context, nodes[0]!) ?? null;
  const brokers = await withHost(context, nodes, login, host =>
    Promise.all(nodes.map(node => statusOf(context, host, node))),
  );
  const ok =
    pid !== null && brokers.every(({ state }) => state === 'in sync' || state === 'not running, no replicas');
  if (json) printJson(context, { ok, pid, brokers });
  else {
    context.print(`'odradek host start' ${pid === null ? 'does not run' : `runs as process ${pid}`}\n`);
    printTable(
      context,
      ['broker', 'address', 'process', 'state', 'version'],
      brokers.map(each => [
        String(each.id),
        each.address,
        String(each.pid ?? ''),
        each.state,
        each.version ?? '',
      ]),
    );
  }
  return ok ? 0 : 1;
}

async function statusOf(context: ToolContext, host: HostClient, node: SupervisedNode): Promise<BrokerStatus> {
  const { nodeId: id, advertisedListeners } = node.config;
  const address = advertisedListeners[0]!;
  const pid = processOf(context, node) ?? null;
  const status = (state: BrokerStatus['state'], version: string | null = null): BrokerStatus => ({
    id,
    address: formatHostAndPort(address),
    pid,
    state,
    version,
  });
  if (pid === null) return status(hasReplicas(context, node) ? 'not running' : 'not running, no replicas');
  try {
    return status(
      (await isInSync(host, node)) ? 'in sync' : 'not in sync',
      await versionOf(host.client, id, host.addressOf(node)),
    );
  } catch (error) {
    if (!(error instanceof KafkaError) || isRefusal(error)) throw error;
    context.complain(`Broker ${id}: ${error.message}`);
    return status('does not answer');
  }
}
