import {
  type Fields,
  flag,
  integer,
  list,
  object,
  optional,
  type Reader,
  text,
  topicName,
} from '../../console/input.ts';
import type { Cluster, ErrorName, FailNextOptions, Node } from '../cluster.ts';
import { describeNode } from './descriptions.ts';

/** Checks the fields of a request, and calls a method of `target` with them. Returns the answer, if there is one. */
export type Method<Target> = (target: Target, input: unknown) => unknown;

/** An entry for each named method of `Target`: a method without one does not compile. */
type Methods<Target> = {
  readonly [Name in keyof Target & string as Target[Name] extends (...args: never) => unknown
    ? Name
    : never]: Method<Target>;
};

function method<Target, Input>(
  fields: Fields<Input>,
  call: (target: Target, input: Input) => unknown,
): Method<Target> {
  const read = object(fields);
  return (target, input) => call(target, read(input, ''));
}

const nodeIds: Reader<number | number[]> = (value, name) =>
  Array.isArray(value) ? list(integer(0), 1, 200)(value, name) : integer(0)(value, name);

const nameOrCode: Reader<string | number> = (value, name) =>
  typeof value === 'number' ? value : text(value, name);

const DELAY = { ms: integer(0) };
const REQUESTS = { api: nameOrCode, times: optional(integer(1)), broker: optional(integer(0)) };

export const CLUSTER_METHODS: Methods<Cluster> = {
  clientSettings: method({ user: optional(text) }, (cluster, { user }) => cluster.clientSettings(user)),
  activeController: method({}, async cluster => describeNode(await cluster.activeController())),
  leaderOf: method(
    { topic: topicName, partition: optional(integer(0)) },
    async (cluster, { topic, partition }) => describeNode(await cluster.leaderOf(topic, partition)),
  ),
  inSync: method({}, cluster => cluster.inSync()),
  partition: method({ a: nodeIds, b: nodeIds }, (cluster, { a, b }) => cluster.partition(a, b)),
  heal: method({}, cluster => cluster.heal()),
  delay: method(DELAY, (cluster, { ms }) => cluster.delay(ms)),
  failNext: method({ ...REQUESTS, error: nameOrCode }, (cluster, { api, error, ...options }) =>
    cluster.failNext(api, error as ErrorName | number, options as FailNextOptions),
  ),
  loseNextAnswer: method(REQUESTS, (cluster, { api, ...options }) =>
    cluster.loseNextAnswer(api, options as FailNextOptions),
  ),
  rebalance: method({ group: text }, (cluster, { group }) => cluster.rebalance(group)),
  expireSession: method({ group: text, member: optional(text) }, (cluster, { group, member }) =>
    cluster.expireSession(group, member),
  ),
  caughtUp: method({}, cluster => cluster.caughtUp()),
  promote: method({ force: optional(flag) }, (cluster, { force = false }) => cluster.promote({ force })),
  close: method({}, cluster => cluster.close()),
};

export const NODE_METHODS: Methods<Node> = {
  kill: method({}, node => node.kill()),
  stop: method({}, node => node.stop()),
  restart: method({}, node => node.restart()),
  slowDown: method(DELAY, (node, { ms }) => node.slowDown(ms)),
};
