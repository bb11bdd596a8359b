import { CONNECTION_LIMIT_ADVICE } from '../../common/protocol/connection-limit-names.ts';
import type { DescribeHealthResponse } from '../../common/protocol/messages/30005-describe-health.ts';
import { NEARLY_FULL } from '../../common/runtime/memory-part.ts';
import type { Suggest } from './suggest.ts';

export interface NearLimit {
  readonly message: string;
  readonly advice: string;
}

/** The limits on the number of connections that brokers, given by their ids, have nearly reached. */
export function nearConnectionLimits(
  answers: readonly (readonly [number, DescribeHealthResponse])[],
  suggest: Suggest,
): NearLimit[] {
  return answers.flatMap(([id, { connections }]) =>
    connections
      .filter(({ open, max }) => max > 0 && open >= NEARLY_FULL * max)
      .map(({ limit, listener, open, max }) => {
        const has = `Broker ${id} has ${open} of the ${max} connections that`;
        if (limit === 'open files')
          return {
            message: `${has} its limit of open files allows.`,
            advice: CONNECTION_LIMIT_ADVICE[limit],
          };
        const key =
          listener === '' ? 'max.connections' : `listener.name.${listener.toLowerCase()}.max.connections`;
        const command = suggest('odradek config set', ['broker', `${id}`, `${key}=${2 * max}`]);
        return {
          message: `${has} ${key} allows.`,
          advice: `Close unused clients, or raise the limit: ${command}`,
        };
      }),
  );
}
