import { Errors } from '../../../common/protocol/errors.ts';
import { DESCRIBE_TRAFFIC } from '../../../common/protocol/messages/30015-describe-traffic.ts';
import { defineHandler } from './handler.ts';

const NO_ROWS = { missedBytes: 0, rows: [] };

/** DescribeTraffic, 0. The names of users and clients need the same right as their quotas do. */
export const describeTraffic = defineHandler({
  ...DESCRIBE_TRAFFIC,
  authorize: ['DescribeConfigs Cluster', 'Describe Topic'],
  async handle(_context, _request, { traffic, runtime }, rights) {
    const { windowMs, clients, users, topics } = traffic.report(runtime.clock.monotonicMs());
    const seesClients = rights.allowsQuietly('DescribeConfigs Cluster');
    const visible: typeof topics.rows = [];
    await runtime.turns.answers.each(topics.rows, row => {
      if (rights.allowsQuietly('Describe Topic', row.name)) visible.push(row);
    });
    return {
      errorCode: Errors.NONE,
      windowMs,
      clients: seesClients
        ? { errorCode: Errors.NONE, ...clients }
        : { errorCode: Errors.CLUSTER_AUTHORIZATION_FAILED, ...NO_ROWS },
      users: seesClients ? users : NO_ROWS,
      topics: { ...topics, rows: visible },
    };
  },
});
