import { HostService } from '../../../nodes/service/host-service.ts';
import type { NodeSupervisor } from '../../../nodes/node-supervisor.ts';
import { ServiceReporter, statusChannel } from '../../../nodes/service/service-reporter.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { supervise } from '../server/supervise.ts';

/**
 * Runs the brokers of a host, and reports their status if systemd waits for it. `ended` resolves with the exit code,
 * and rejects if the start of the service has failed.
 */
export function superviseHost(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  options: Parameters<typeof supervise>[2],
): { supervisor: NodeSupervisor; ended: Promise<number> } {
  const channel = statusChannel(context);
  if (channel === undefined) {
    const supervisor = supervise(context, nodes, options);
    return { supervisor, ended: supervisor.ended() };
  }
  const ids = nodes.map(({ config }) => config.nodeId);
  const service = new HostService(ids, () => supervisor.stop('SIGHUP'));
  const supervisor = supervise(context, nodes, { ...options, observer: service });
  const reporter = new ServiceReporter(
    context.runtime,
    channel,
    () => service.status(),
    error => context.complain(`systemd cannot be notified: ${error.message}`),
  );
  const ended = supervisor.ended().then(async exitCode => {
    await reporter.end('stopped');
    if (service.failure !== undefined) throw service.failure;
    return exitCode;
  });
  return { supervisor, ended };
}
