import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import {
  activeController,
  createTopic,
  describeQuorum,
} from '../../support/processes/cluster-process-admin.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import {
  BROKER_PORT,
  brokerName,
  CONTROLLER_PORT,
  controllerName,
  MACHINES,
  NamedSite,
} from './named-site.ts';
import { addressOf, Cut } from './network.ts';

/* The cases of names.check.ts. Each runs in a sandbox of its own, and throws if it fails. */

const PATIENCE = { timeout: 60_000, interval: 200 };
const at = (host: string): string => `${host}:${BROKER_PORT}`;
const HTTP = { method: 'GET', headers: {}, timeoutMs: 20_000, maxBytes: 100 } as const;

/** The firewall of each machine forgets a connection after this many seconds, and then drops its packets. */
const FORGETS_AFTER_S = 8;
const FIREWALL = `
nft 'table ip wall { chain input { type filter hook input priority 0; ct state invalid counter drop; }; }'
echo 0 > /proc/sys/net/netfilter/nf_conntrack_tcp_loose
echo ${FORGETS_AFTER_S} > /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established
echo 3 > /proc/sys/net/ipv4/tcp_keepalive_time`;

async function forgetfulFirewall(site: NamedSite): Promise<void> {
  for (const id of MACHINES) await site.shell(id, FIREWALL);
  const cluster = await site.startCluster([1]);
  const create = (name: string) => site.command('topic', 'create', name, '-b', at(addressOf(2)));
  await create('before');
  // No side probes this connection, so it shows that the firewall does forget.
  const silent = createServer().listen(80, addressOf(254));
  const control = site.shell(
    2,
    `bash -c 'exec 3<>/dev/tcp/${addressOf(254)}/80; sleep ${FORGETS_AFTER_S + 6}'`,
  );
  const [[accepted]] = await Promise.all([once(silent, 'connection'), sleep(1000 * (FORGETS_AFTER_S + 4))]);
  accepted.write('late');
  await control;
  assert.match(await site.shell(2, 'nft list table ip wall'), /counter packets [1-9]/);

  const begunMs = performance.now();
  await create('after');
  assert.ok(performance.now() - begunMs < 15_000, 'the request has waited on a forgotten connection');
  await cluster.waitUntilHealthy(['before', 'after'], 10_000);
}

/** The seconds until the next keep-alive probe of each connection in the sandbox's own namespace; NaN without probes. */
async function probeTimes(): Promise<number[]> {
  const { stdout } = await runCommand('ss', ['-Htno', 'state', 'established']);
  return stdout
    .trim()
    .split('\n')
    .map(line => /keepalive,(?:(\d+)min)?(?:([\d.]+)sec)?/.exec(line))
    .map(time => (time === null ? Number.NaN : 60 * Number(time[1] ?? 0) + Number(time[2] ?? 0)));
}

async function keepAlive(): Promise<void> {
  const { network, http, httpServer } = new NodeRuntime();
  const host = '127.0.0.1';
  const { port } = await network.listen({ host, port: 0, backlog: 5 }, () => {});
  const limits = {
    headersMaxBytes: 1000,
    headersMs: 60_000,
    requestMs: 60_000,
    stallMs: 60_000,
    connectionsMax: 5,
  };
  const web = await httpServer.listen({ host, port: 0 }, limits, () => new Promise(() => {}));
  await network.connect({ host, port, timeoutMs: 5_000 });
  http.ask({ ...HTTP, url: `http://${host}:${web.port}` }).catch(() => {});
  await until('both ends of TCP and of HTTP are probed within a minute', probeTimes, {
    holds: times => times.length === 4 && times.every(seconds => seconds <= 60),
  });

  // The setting of the host is read anew after 10 s.
  await runCommand('sh', ['-ec', 'echo 1 > /proc/sys/net/ipv4/tcp_keepalive_time']);
  await sleep(10_100);
  const socket = await network.connect({ host, port, timeoutMs: 5_000 });
  let cause: Error | undefined;
  socket.setHandlers({ onData() {}, onDrain() {}, onClose: error => void (cause = error) });
  await runCommand('nft', [
    `table ip dead { chain input { type filter hook input priority 0; tcp dport ${port} drop; }; }`,
  ]);
  assert.match(
    String(await until('the dead connection ends', () => cause, { timeout: 30_000 })),
    /ETIMEDOUT/,
  );
}

async function oneNameForAll(site: NamedSite): Promise<void> {
  // The first address is that of a controller that has yet to find the quorum.
  site.zone.set('controllers.site.test', [addressOf(2), addressOf(1)]);
  const properties = { 'controller.quorum.bootstrap.servers': `controllers.site.test:${CONTROLLER_PORT}` };
  const nodes = [site.node(1, ['broker', 'controller'])];
  const cluster = await ClusterProcess.create({
    workDirectory: tmpdir(),
    quorum: 'dynamic',
    nodes,
    properties,
  });
  await cluster.start();
  await (await cluster.add(site.node(2, ['controller']))).process.start();
  await describeQuorum(
    cluster,
    'the new controller follows',
    ({ observers }) => observers.length === 1,
    30_000,
  );
  const broker = (await cluster.add(site.node(3, ['broker']))).process;
  await broker.start();

  await createTopic(cluster, { name: 'orders', partitions: 1, replicationFactor: 1 });
  site.zone.set('brokers.site.test', [addressOf(3), addressOf(1)]);
  broker.pause();
  assert.match(await site.command('topic', 'list', '-b', at('brokers.site.test')), /^orders\b/m);
}

async function reusedAddress(site: NamedSite): Promise<void> {
  // A handover would cure the partition by moving its leader.
  const cluster = await site.startCluster(MACHINES, { 'healing.handover.enable': 'false' });
  const leader = await activeController(cluster);
  const [follower, other] = MACHINES.filter(id => id !== leader) as [number, number];
  await createTopic(cluster, { name: 'orders', partitions: 1, assignments: [[leader, follower, other]] });
  await cluster.waitUntilHealthy(['orders']);
  const { process: restarted } = cluster.node(follower);
  await restarted.stop();
  for (const name of [brokerName(leader), controllerName(leader)]) site.zone.set(name, [addressOf(other)]);

  // The node finds the wrong controller, which does not check whom a connection is meant for.
  const starting = restarted.start();
  const connections = (flags = '') =>
    site.shell(follower, `ss -Htn ${flags} state established dst ${addressOf(other)}:${CONTROLLER_PORT}`);
  await until('the node connects to the wrong controller', () => connections(), PATIENCE);
  assert.equal(await Promise.race([starting, sleep(3_000, 'waits')]), 'waits');
  site.zone.set(controllerName(leader), [addressOf(leader)]);
  await starting;
  const isQuiet = async () => {
    const sent = async () => (await connections('--info')).match(/bytes_sent:\d+/g)?.join();
    return (await sent()) === (await sleep(3_000).then(sent));
  };
  await until('the node sends nothing more to the wrong controller', isQuiet, { timeout: 30_000 });

  const why = () => site.command('why', 'isr', 'orders', '-b', at(addressOf(follower)));
  const cause = `${at(brokerName(leader))} does not lead to broker ${leader}: another node answers at ${addressOf(other)}`;
  await until('`why isr` names the cause', why, {
    ...PATIENCE,
    holds: text => text.includes(cause) && text.includes("Correct the leader's name in the DNS"),
  });
  site.zone.set(brokerName(leader), [addressOf(leader)]);
  await cluster.waitUntilHealthy(['orders'], 30_000);
}

async function distantAddress(site: NamedSite): Promise<void> {
  // The first packet of each connection is lost, so a connection takes a second. The second address has no route.
  const own = addressOf(254);
  site.zone.set('far.site.test', [own, '10.28.0.1']);
  await once(createServer((_, response) => response.end('far')).listen(80, own), 'listening');
  const rule = 'tcp dport 80 tcp flags syn numgen inc mod 2 == 0 drop';
  await runCommand('nft', [`table ip far { chain input { type filter hook input priority 0; ${rule}; }; }`]);
  await assert.rejects(once(connect({ host: 'far.site.test', port: 80, autoSelectFamily: true }), 'connect'));
  await runCommand('nft', [`flush chain ip far input; add rule ip far input ${rule}`]);

  const { network, http } = new NodeRuntime();
  (await network.connect({ host: 'far.site.test', port: 80, timeoutMs: 10_000 })).destroy();
  assert.equal(String((await http.ask({ ...HTTP, url: 'http://far.site.test' })).body), 'far');
}

async function silentNameServers(site: NamedSite): Promise<void> {
  const cluster = await site.startCluster([1]);
  await createTopic(cluster, { name: 'orders', partitions: 3 });
  await cluster.waitUntilHealthy(['orders']);
  const entry = at(brokerName(1));
  site.nameServers[0]!.isSilent = true;
  const [topics, status, doctor] = await Promise.all([
    site.command('topic', 'list', '-b', entry),
    site.command('cluster', 'status', '-b', entry),
    site.command('doctor', entry),
  ]);
  assert.ok(site.nameServers[0]!.ignored > 0);
  assert.match(topics, /^orders\b/m);
  for (const text of [status, doctor])
    assert.doesNotMatch(text, /quorum is lost: |firewall|cannot be used|Not checked/);
  assert.match(status, /has only 1 controller/);

  // Without any name server, a broker whose connections are reset finds the others again.
  site.nameServers[1]!.isSilent = true;
  const reset = 'tcp dport { 9092, 9093 } reject with tcp reset';
  await site.shell(
    2,
    `nft 'table ip resets { chain output { type filter hook output priority 0; ${reset}; }; }'`,
  );
  await site.command('topic', 'create', 'during', '-b', at(addressOf(1)));
  await sleep(2_000);
  await site.shell(2, 'nft delete table ip resets');
  await createTopic(cluster, { name: 'after', partitions: 3 });
  await cluster.waitUntilHealthy(['orders', 'after'], 30_000);
}

async function hangingLookUps(site: NamedSite): Promise<void> {
  const { network, disk } = new NodeRuntime();
  const own = addressOf(254);
  site.zone.set('known.site.test', [own]);
  const { port } = await network.listen({ host: own, port: 0, backlog: 5 }, () => {});
  const connectTo = (host: string) => network.connect({ host, port, timeoutMs: 5_000 });
  await connectTo('known.site.test');
  for (const server of site.nameServers) server.isSilent = true;
  // More names than libuv has threads. The first look-up ends after 20 s.
  const hanging = Array.from({ length: 20 }, (_, index) =>
    connectTo(`gone-${index}.site.test`).catch(() => 'late'),
  );
  await until('a look-up hangs', () => site.nameServers[0]!.ignored > 0);
  const work = Promise.all([connectTo('known.site.test'), disk.open(process.execPath, 'read')]);
  assert.notEqual(await Promise.race([work, ...hanging]), 'late');
}

async function threeFailures(site: NamedSite): Promise<void> {
  site.setResolverOptions('timeout:1 attempts:1');
  const cut = await Cut.make(2, { incoming: `tcp dport ${BROKER_PORT}` });
  const outputsFor = (host: string) =>
    Promise.all([site.command('topic', 'list', '-b', at(host)), site.command('doctor', at(host))]);
  const expectCause = async (host: string, cause: RegExp, advice: RegExp) => {
    const [command, doctor] = await outputsFor(host);
    assert.match(command, cause);
    assert.match(doctor, advice);
    if (!advice.test('firewall')) assert.doesNotMatch(doctor, /firewall/);
  };
  await expectCause(brokerName(1), /ECONNREFUSED/, /nobody listens there/);
  await expectCause(brokerName(2), /ETIMEDOUT: no connection/, /firewall/);
  await cut.remove();
  await expectCause(
    'unknown.site.test',
    /look-up of unknown.site.test has failed, because the name is not known/,
    /does not know the name/,
  );
  for (const server of site.nameServers) server.isSilent = true;
  await expectCause(
    brokerName(1),
    /look-up of \S+ has failed, because no name server gives an answer/,
    /name servers of this machine/,
  );
}

export const NAME_CASES: Readonly<Record<string, (site: NamedSite) => Promise<void>>> = {
  'commands and nodes work while name servers are silent': silentNameServers,
  'a node leaves an address that leads to the wrong node, and `why` names the cause': reusedAddress,
  'idle connections outlast a firewall that forgets': forgetfulFirewall,
  'each address of a name for several nodes is a candidate': oneNameForAll,
  'all sockets have keep-alive, and a dead connection ends': keepAlive,
  'an address that is slow to accept is reached, though the next one has no route': distantAddress,
  'look-ups that hang hold up neither a known name nor files': hangingLookUps,
  'messages tell a failed look-up from a refusal and from silence': threeFailures,
};

/** Runs a case, and returns its problem if it has one. */
export async function runNameCase(name: string): Promise<string[]> {
  try {
    await NAME_CASES[name]!(await NamedSite.open());
    return [];
  } catch (error) {
    return [String((error as Error).stack)];
  }
}
