import { NodeSupervisor, type SupervisorOptions } from '../../../nodes/node-supervisor.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { hasColors, type ToolContext } from '../../frame/tool-context.ts';
import { receiveStopSignals, STOP_SIGNALS } from '../../../../common/runtime/node/platform/stop-signals.ts';

/** Starts a supervisor that the signals of this process stop. */
export function supervise(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  options: Omit<SupervisorOptions, 'programPath' | 'hasColors'>,
): NodeSupervisor {
  const supervisor = new NodeSupervisor(context, nodes, {
    ...options,
    programPath: context.programPath ?? process.argv[1]!,
    hasColors: hasColors(context),
  });
  const stop = (signal: NodeJS.Signals): void => supervisor.stop(signal);
  for (const signal of STOP_SIGNALS) process.on(signal, stop);
  receiveStopSignals();
  void supervisor.ended().finally(() => {
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
  });
  // The nodes keep running when the reader of their log has gone.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  return supervisor;
}
