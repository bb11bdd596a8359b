import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Input, Message } from '../../../src/common/protocol/schema.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import { requestFrame } from '../../support/wire/frames.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import type { LoadFigures } from '../../support/loop-probe/loop-probe.ts';
import { ApiBroker, APIS, apiNamed, errorsOf } from './every-api.ts';
import {
  entryCount,
  hasList,
  largeRequest,
  names,
  TOPIC_COUNT,
  type Topic,
  type Values,
} from '../../support/wire/large-requests.ts';
import { CASES, type Cluster } from './ten-times-cases.ts';

/*
 * Sends every API of the handler tables to a broker process at ten times the usual size, and holds the longest turn of
 * its event loop and the growth of its memory. A new API is sent by its definition alone; it fails here until its
 * request is large and succeeds, or `ten-times-cases.ts` says why not. Groups of many members and mirrors are in the
 * checks beside this one. `FIGURES=1` prints what is measured.
 */

/** Only a very long request that is decoded or served in one turn may come closer to the bound than this. */
const SHORT_TURN_MS = 0.6 * TURN_MAX_MS;
const PEAK_GROWTH_MAX_MIB = 100;

let node: ApiBroker;
let cluster: Cluster;

beforeAll(async () => {
  node = await ApiBroker.start('ten-times');
});

afterAll(() => node?.dispose());

function expectBounded({ longestTurnMs, peakGrowthMiB }: LoadFigures, turnMaxMs = SHORT_TURN_MS): void {
  expect(longestTurnMs).toBeLessThan(turnMaxMs);
  expect(peakGrowthMiB).toBeLessThan(PEAK_GROWTH_MAX_MIB);
}

describe('at ten times the usual size', () => {
  test('every case is that of an API', () => {
    expect(Object.keys(CASES).filter(label => !APIS.some(each => each.label === label))).toEqual([]);
  });

  test('CreateTopics', async () => {
    let topics: Topic[] = [];
    const figures = await node.measure('CreateTopics', async () => {
      topics = await node.createTopics(names('topic', TOPIC_COUNT));
    });
    cluster = await node.prepareCluster(topics);
    expectBounded(figures);
  });

  test.for(APIS)('$label', async ({ api, label, isOfController }) => {
    const { values, errors = [], hasShortLists, isOneTurn } = CASES[label] ?? {};
    const body = largeRequest(api.request, api.maxVersion, cluster.topics, values?.(cluster) ?? {});
    if (hasList(api.request, api.maxVersion) && !hasShortLists) {
      expect(entryCount(body)).toBeGreaterThanOrEqual(TOPIC_COUNT);
    }
    let answer: Values = {};
    const figures = await node.measure(label, async () => {
      answer = await node.ask(api, body, isOfController ? node.controller : node.admin);
    });
    expect(errorsOf(answer).filter(error => !errors.some(expected => expected === error))).toEqual([]);
    expectBounded(figures, isOneTurn ? TURN_MAX_MS : SHORT_TURN_MS);
  });
});

describe('far above the usual size', () => {
  test('Metadata with 100,000 denied names is answered, and the audit log stays short', async () => {
    const alice = await WireClient.open(node.loginPort);
    await alice.logIn('alice', 'secret');
    const logBytes = statSync(node.watch.broker.logFile).size;
    let answer: Values = {};
    const figures = await node.measure('100,000 denied names', async () => {
      answer = await node.ask(
        'Metadata',
        { topics: names('secret', 100_000).map(name => ({ name })) },
        alice,
      );
    });
    alice.close();
    expect(errorsOf(answer)).toEqual(['TOPIC_AUTHORIZATION_FAILED']);
    expect(answer['topics']).toHaveLength(100_000);
    expect(statSync(node.watch.broker.logFile).size - logBytes).toBeLessThan(100_000);
    expectBounded(figures, TURN_MAX_MS);
  });

  test.for([100_000, 1_000_000])(
    'DescribeGroups with %i ids, sent five times and never read',
    async count => {
      const { request, maxVersion } = apiNamed('DescribeGroups');
      const frame = requestFrame(request, maxVersion, { groups: names('unknown', count) } as Input<Message>);
      const deaf = await WireClient.open(node.watch.broker.port);
      deaf.socket.pause();
      const figures = await node.measure(`${count} ids`, async () => {
        deaf.writeBytes(frame, frame, frame, frame, frame);
        // Wait until the broker has done all that it will do for them.
        for (let before = -1; node.watch.broker.cpuSeconds() - before > 0.08;) {
          before = node.watch.broker.cpuSeconds();
          await sleep(500);
        }
      });
      deaf.close();
      expectBounded(figures, TURN_MAX_MS);
    },
  );
});
