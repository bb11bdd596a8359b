import { silentLogger } from '../../../common/base/logger.ts';
import type { HostAndPort, VersionRange } from '../../../common/client/connection/network-client.ts';
import { ConnectionError } from '../../../common/client/connection/connection-error.ts';
import type { ConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { type ClockOffset, describeBroker } from '../../../common/client/admin/describe-broker.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { CLOCK_ADVICE, differenceFromHere } from '../health/clock-problems.ts';
import { firstAnswer } from '../health/first-answer.ts';
import type { Problem } from '../health/problem.ts';
import { HELD_APIS, surveyCluster } from '../health/survey.ts';
import { problemsOf, problemsOfUnreached } from '../health/verdict.ts';
import type { Suggest } from '../suggest.ts';
import { checkAdvertised, clusterIdAt, type Origin } from './advertised-checks.ts';
import { type Examination, examine } from './endpoint-checks.ts';
import type { Finding } from './finding.ts';
import { checkMirroring } from './mirror-checks.ts';

/** Longer than all steps of an examination, which have their own limits. */
const ENTRY_MS = 120_000;

/** A broker that answers at its address. */
interface ReachedBroker {
  readonly id: number;
  readonly apis: ReadonlyMap<number, VersionRange>;
  /** The broker's version; empty if the broker does not report it. */
  readonly version: string;
}

export interface Diagnosis {
  /** The checks of the connections, which are those of a client. */
  readonly findings: readonly Finding[];
  /** The verdict on the cluster's health. */
  readonly problems: readonly Problem[];
}

/**
 * Looks at a cluster as a client does: connects to the first address that works, asks it for the brokers, and connects
 * to each at the address that it advertises. All addresses are examined at once, because a dead one takes seconds.
 */
export async function examineCluster(
  runtime: Runtime,
  bootstrap: readonly HostAndPort[],
  security: ConnectionSecurity,
  suggest: Suggest,
): Promise<Diagnosis> {
  const examined = new Map(
    bootstrap.map(each => [formatHostAndPort(each), examine(runtime, each, security)]),
  );
  const ofBootstrap = Promise.all(examined.values()).then(all => all.flatMap(({ findings }) => findings));
  const [entry, findings] = await Promise.all([
    firstAnswer(runtime, bootstrap, ENTRY_MS, async address => {
      const { versions } = await examined.get(formatHostAndPort(address))!;
      return versions ?? new KafkaError(Errors.NETWORK_EXCEPTION);
    }).then(found => (Array.isArray(found) ? undefined : examineFrom(found.from))),
    ofBootstrap,
  ]);
  if (entry !== undefined) return { ...entry, findings: [...findings, ...entry.findings] };
  const failures = findings
    .filter(({ result }) => result === 'failed')
    .map(({ failure = 'other', target, detail }) =>
      ConnectionError.of(failure, target, `cannot be used: ${detail}`),
    );
  return { findings, problems: problemsOfUnreached(failures) };

  async function examineFrom(from: HostAndPort): Promise<Diagnosis> {
    // Ask only one address: the other addresses may belong to another cluster.
    const open = (separateApis: readonly number[]) =>
      new ClusterClient(runtime, silentLogger, [from], security, { separateApis });
    const [client, surveyor] = [open([]), open(HELD_APIS)];
    try {
      const [findings, survey] = await Promise.all([
        checkBrokers({ client, security, from, clusterId: await clusterIdAt(client, from) }, examined),
        surveyCluster(surveyor),
      ]);
      const problems =
        'failures' in survey ? problemsOfUnreached(survey.failures) : problemsOf(survey, suggest);
      return { findings, problems };
    } finally {
      client.close();
      surveyor.close();
    }
  }
}

/** `examined` has the examinations of the first addresses, which are not repeated. */
async function checkBrokers(
  origin: Origin,
  examined: ReadonlyMap<string, Promise<Examination>>,
): Promise<Finding[]> {
  const { client } = origin;
  const brokers = [...(await client.brokers())].sort(([a], [b]) => a - b);
  const results = await Promise.all(
    brokers.map(async ([id, address]) => {
      const known = await examined.get(formatHostAndPort(address));
      const { findings, versions: apis } = await checkAdvertised(origin, id, address, known);
      if (apis === undefined) return { findings, reached: [], own: [] };
      const answer = await describeBroker(client, id, address);
      const own = answer === undefined ? [] : [checkClock(id, address, answer.clock)];
      if (answer?.codecs) own.push(describeCodecs(address, answer.codecs));
      return { findings, reached: [{ id, apis, version: answer?.softwareVersion ?? '' }], own };
    }),
  );
  return [
    ...results.flatMap(({ findings }) => findings),
    compareVersions(results.flatMap(({ reached }) => reached)),
    ...results.flatMap(({ own }) => own),
    ...(await checkMirroring(client)),
  ];
}

/** Brokers that do not tell their version are compared by the APIs that they serve. */
function compareVersions(brokers: readonly ReachedBroker[]): Finding {
  const groups = new Map<string, { readonly ids: number[]; readonly runs: string }>();
  for (const { id, apis, version } of brokers) {
    const key = version || JSON.stringify([...apis].sort(([a], [b]) => a - b));
    const runs = version === '' ? `an unnamed version with ${apis.size} APIs` : `odradek ${version}`;
    groups.set(key, { ids: [...(groups.get(key)?.ids ?? []), id], runs });
  }
  const about = { check: 'versions', target: 'cluster' } as const;
  if (groups.size <= 1) {
    const version = brokers[0]?.version;
    const detail = `all brokers that answer ${version ? `run odradek ${version}` : 'serve the same APIs'}`;
    return { ...about, result: 'ok', detail };
  }
  return {
    ...about,
    result: 'warning',
    detail: Array.from(groups.values(), ({ ids, runs }) => `broker ${ids.join(', ')} runs ${runs}`).join(
      '; ',
    ),
    advice: 'Complete the upgrade: clients can use only what every broker serves.',
  };
}

/** Portable codecs are no problem for a client, so the result is always `ok`. */
function describeCodecs(address: HostAndPort, codecs: string): Finding {
  const detail =
    codecs === 'native'
      ? codecs
      : `portable for ${codecs}; the broker lacks its faster addon, and its log says how to build it`;
  return { check: 'codecs', target: formatHostAndPort(address), result: 'ok', detail };
}

function checkClock(id: number, address: HostAndPort, clock: ClockOffset): Finding {
  const about = { check: 'clock', target: formatHostAndPort(address) } as const;
  const difference = differenceFromHere(clock);
  return difference === undefined
    ? { ...about, result: 'ok', detail: 'agrees with that of this machine' }
    : {
        ...about,
        result: 'warning',
        detail: `the clock of broker ${id} is ${difference}`,
        advice: CLOCK_ADVICE,
      };
}
