import { Condition } from '../../common/protocol/broker-health.ts';
import type { ControllerHealer, HealerParts } from '../controller/controller-healer.ts';
import { BrokerHealth } from './handover/broker-health.ts';
import { Handovers } from './handover/handovers.ts';
import { ReplicaReplacer } from './replacement/replica-replacer.ts';
import { Drains } from './handover/drains.ts';
import { isDrained } from '../metadata/drain-marks.ts';

/** Joins handovers, drains and automatic replacement for one controller. All judge by the brokers' reports. */
export function createHealer(parts: HealerParts): ControllerHealer {
  const { clock, logger, writer } = parts;
  const health = new BrokerHealth(parts.index);
  const replacer = new ReplicaReplacer(clock, logger.child('replacement'), { ...parts, health });
  const handovers = new Handovers(clock, logger, { ...parts, health, configs: parts.electionConfigs });
  const drains = new Drains(parts, health, handovers);
  return {
    // Elections avoid a drained broker as they avoid a failing one.
    conditionOf: (image, replica) =>
      Math.max(
        health.findingOf(image, replica)?.condition ?? Condition.HEALTHY,
        isDrained(image.configs, replica.brokerId) ? Condition.FAILING : Condition.HEALTHY,
      ),
    failingBrokers: image => health.failing(image),
    drainNodes: request => drains.serve(request),
    checkDrains: () => drains.handOverQuorum(),
    takeHealthReport: (brokerId, epoch, report) => handovers.onHeartbeat(brokerId, epoch, report),
    takeFreeSpace: (brokerId, epoch, percent) => replacer.takeFreeSpace(brokerId, epoch, percent),
    onReassignment: (image, records) => replacer.onReassignment(image, records),
    replaceReplicas: () =>
      writer.unasked('replaceReplicas', ({ image }) =>
        replacer.run(image, records => writer.append(records, true)),
      ),
    reset() {
      replacer.reset();
      drains.reset();
      health.clear();
    },
  };
}
