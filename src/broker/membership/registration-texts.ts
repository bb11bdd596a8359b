import type { OpenHealing } from '../../common/base/healing.ts';
import { Errors, errorName } from '../../common/protocol/errors.ts';
import type { BrokerRegistrationRequest } from '../../common/protocol/messages/62-broker-registration.ts';
import type { BrokerRegistration } from '../metadata/image/broker-registration.ts';
import { COPY_ADVICE } from './rival-claims.ts';

/* The explanations for a broker that does not get its registration, or has lost it. */

export interface Refusal {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly sessionTimeoutMs: number;
  /** The registration of the process that has the id, if the local metadata has one. */
  readonly holder: BrokerRegistration | undefined;
  /** Whether `holder` has the directory ids of this process, and may be running. */
  readonly mayBeCopy: boolean;
}

export function refusalText(errorCode: number, refusal: Refusal): string {
  switch (errorCode) {
    case Errors.INCONSISTENT_CLUSTER_ID:
      return (
        `the controller is of another cluster than this node, whose directories are of ${refusal.clusterId}: ` +
        'check controller.quorum.voters or controller.quorum.bootstrap.servers, and log.dirs. Do not change ' +
        'cluster.id in meta.properties: the other cluster would set all logs of this node aside'
      );
    case Errors.DUPLICATE_BROKER_REGISTRATION:
      return duplicateText(refusal);
    case Errors.INVALID_REGISTRATION:
      return 'the controller does not take the listeners or directories of this broker; its log says which';
    case Errors.CLUSTER_AUTHORIZATION_FAILED:
      return (
        'the controller does not let this broker in: name the principal of the broker in super.users of the ' +
        'controllers, or allow it ClusterAction on the cluster'
      );
    case Errors.UNSUPPORTED_VERSION:
      return 'this program does not support the feature levels that the cluster runs at: it needs a newer version';
    default:
      return `the controller answered ${errorName(errorCode)}`;
  }
}

function duplicateText({ brokerId, sessionTimeoutMs, holder, mayBeCopy }: Refusal): string {
  const addresses = Array.from(holder?.listeners.values() ?? [], ({ host, port }) => `${host}:${port}`);
  const where =
    holder === undefined ? '' : ` (incarnation ${holder.incarnationId}, at ${addresses.join(', ')})`;
  const ifRunning = mayBeCopy
    ? `If it is running, two machines have the same log directory ids. ${COPY_ADVICE}`
    : 'If it is running, one of the two needs another node.id';
  return (
    `another process is registered as broker ${brokerId}${where}. If that process has ended, its session ends ` +
    `${sessionTimeoutMs} ms after its last heartbeat. ${ifRunning}`
  );
}

/** Whether two processes have a log directory with the same id. */
export function isCopyOf(own: BrokerRegistrationRequest, { directories }: BrokerRegistration): boolean {
  return own.logDirs.some(id => directories.includes(id));
}

const REPLACED_ADVICE =
  'If the other process is a copy of this machine, stop the copy and then restart this process. If the other process ' +
  'replaces this one, stop this one';

export function expulsionText(brokerId: number, isReplaced: boolean): string {
  return isReplaced
    ? `another process has registered as broker ${brokerId}, so this one leads nothing and follows nobody. ${REPLACED_ADVICE}`
    : `broker ${brokerId} was unregistered from the cluster (odradek cluster decommission, or UnregisterBroker): it ` +
        'leads nothing any more, follows nobody and is in no answer to clients. Stop it if that was the intent; if ' +
        'not, start it again: it registers anew and catches up with the replicas that are still assigned to it';
}

/** The entry of `odradek why healing` on a process whose registration another one has replaced. */
export function replacedProcess(brokerId: number): OpenHealing {
  return {
    act: 'identity',
    state: 'blocked',
    subject: { type: 'broker', name: String(brokerId) },
    message: 'two processes claim one node id, and the other one has replaced the registration of this one',
    evidence: {},
    advice:
      "If the registered process runs on a copy of the node's machine, stop the copy and then restart the original. " +
      'If it replaces the original, stop the original.',
  };
}
