import { lastStableVersion } from './handler.ts';
import type { ServedApi } from '../network/served-api.ts';
import { brokerHandlers, controllerHandlers } from './index.ts';
import { apiKeyOf, apiNameOf } from '../../../common/protocol/api.ts';
import { KAFKA_APIS } from '../../../common/protocol/kafka-apis.ts';

/**
 * `docs/reference/PROTOCOL.md`: every API of the protocol with its versions and whether this broker serves it, from the message
 * definitions and the table of handlers.
 */
export function protocolDocument(
  brokerApis: readonly ServedApi[] = brokerHandlers,
  controllerApis: readonly ServedApi[] = controllerHandlers,
): string {
  const byKey = (apis: readonly ServedApi[]) => new Map(apis.map(api => [api.apiKey, api]));
  const onBrokers = byKey(brokerApis);
  const onControllers = byKey(controllerApis);
  const known = new Map([...onControllers, ...onBrokers]);
  const served = KAFKA_APIS.filter(api => isServed(known.get(apiKeyOf(api))));
  const rows = KAFKA_APIS.map(api => {
    const { request } = api;
    const apiKey = apiKeyOf(api);
    const handler = known.get(apiKey);
    return [
      String(apiKey),
      apiNameOf(api),
      versions(request.minVersion, lastStableVersion(request)),
      isServed(handler) ? versions(handler.minVersion, handler.maxVersion) : 'not yet',
      request.listeners.join(', '),
      servedOn(onBrokers.get(apiKey), onControllers.get(apiKey)),
      (handler?.authorize ?? []).join(', '),
    ];
  });
  return [
    '# The protocol',
    '',
    'Printed from the code by `npm run docs`; a test holds this page against it.',
    `${served.length} of ${KAFKA_APIS.length} APIs are served.`,
    '',
    'ApiVersions advertises an API in the versions that are served. An API that is *not yet* served is not advertised, and',
    'answers UNSUPPORTED_VERSION at every version. *Defined* are the versions of Kafka 4.4 and those',
    'that Kafka 4.0 dropped; a version that may still change is left out.',
    '*Listeners* are the kinds of listeners that may serve the API; *Served on* are those that do so here. An API that',
    'is *forwarded* is passed on by a broker to the active controller. *Rights* are all that some version of a request',
    'may need, as an authorizer names them.',
    '',
    'Beside these, brokers serve `DescribeCauses` with the key 30000, which Apache Kafka does not have: `odradek why` reads',
    'by it what a broker has decided of late, and why. ApiVersions names it only to clients that call themselves `odradek`,',
    'since some others fail on a key that they do not know. It needs Describe on the topic, the group or the cluster.',
    'Quotas, changes of the configuration and the clients that made a change need DescribeConfigs.',
    "`DescribeTier`, with the key 30001, is listed in the same way. It tells the state of a broker's tiered storage and backup.",
    'It needs Describe on a topic for its sizes, and Describe on the cluster for the name and the errors of the store.',
    '`DescribeHealing`, with the key 30002, tells what a node is healing and has healed. It needs Describe on a topic or on the',
    'cluster. Controllers serve it too, to brokers (ClusterAction), which pass the answer on.',
    '`RestorePartition`, with the key 30003, installs batches with their offsets in a topic that is being restored. It needs',
    'Alter on the cluster and Write on the topic, and Read on a share group whose state it sets.',
    '`RemoveKeptFiles`, with the key 30004, removes stray replicas and set-aside files. It needs Alter on the cluster.',
    '`DescribeHealth`, with the key 30005, tells of full disks, certificates, voters and drains. It needs Describe on the cluster.',
    '`ReadReplica`, with the key 30006, gives records of any replica to a broker that repairs its own. It needs ClusterAction.',
    'The keys 30007 to 30011 serve mirrors. `AlterMirror` and `CheckMirror` need Alter on the cluster, and `DescribeMirrors`',
    'needs Describe or ClusterAction. Brokers send `UpdateMirror` and `CommitMirrorOffsets`, which need ClusterAction.',
    '`DrainNodes`, with the key 30012, drains nodes or ends their drain. It needs Alter or ClusterAction on the cluster.',
    '`ClaimVoter`, with the key 30013, tells a controller whether another process uses its node id. It needs ClusterAction.',
    "`FindKey`, with the key 30014, looks for a key in a broker's files, and starts compaction. It needs Read and Delete on the topic.",
    '`DescribeTraffic`, with the key 30015, tells the recent traffic of the topics on which the client has Describe. That of',
    'users and clients needs DescribeConfigs on the cluster. `DescribeTopicUsage`, with the key 30016, tells the last write and',
    'the last commit of the same topics.',
    '',
    'The lists of one request have at most `socket.request.max.entries` entries in all, 100,000 by default. A request with',
    'more has no effect: its first 1,000 entries are answered INVALID_REQUEST, and the broker logs a warning. Requests that',
    'only nodes send have no such limit. Long lists of topics, groups, ACLs, quotas and configurations are served in parts,',
    'with other clients in between. Each part is a change of its own, and a read of more than 16 names answers a repeated',
    'name once.',
    '',
    ...table(['Key', 'API', 'Defined', 'Served', 'Listeners', 'Served on', 'Rights'], rows),
    '',
  ].join('\n');
}

function isServed(api: ServedApi | undefined): api is ServedApi {
  return api !== undefined && api.refusal === undefined;
}

function servedOn(broker: ServedApi | undefined, controller: ServedApi | undefined): string {
  const kinds = [];
  if (isServed(broker)) kinds.push(broker.forwarded ? 'broker (forwarded)' : 'broker');
  if (isServed(controller)) kinds.push('controller');
  return kinds.join(', ');
}

function versions(min: number, max: number): string {
  return min === max ? String(min) : `${min}-${max}`;
}

/** A Markdown table with columns that line up. */
function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const widths = head.map((title, column) => Math.max(title.length, ...rows.map(row => row[column]!.length)));
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column]!)).join(' | ')} |`;
  return [line(head), `|${widths.map(width => '-'.repeat(width + 2)).join('|')}|`, ...rows.map(line)];
}
