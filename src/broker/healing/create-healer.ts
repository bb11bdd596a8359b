import { Condition } from '../../common/protocol/broker-health.ts';
import type { ControllerHealer, HealerParts } from '../controller/controller-healer.ts';
import { BrokerHealth } from './handover/broker-health.ts';
import { Handovers } from './handover/handovers.ts';
import { ReplicaReplacer } from './replacement/replica-replacer.ts';

/** Joins handovers and automatic replacement for one controller. Both judge by the same reports of the brokers. */
export function createHealer(parts: HealerParts): ControllerHealer {
  const { clock, logger, writer } = parts;
  const health = new BrokerHealth(parts.index);
  const replacer = new ReplicaReplacer(clock, logger.child('replacement'), { ...parts, health });
  const handovers = new Handovers(clock, logger, { ...parts, health, configs: parts.electionConfigs });
  return {
    conditionOf: (image, replica) => health.findingOf(image, replica)?.condition ?? Condition.HEALTHY,
    takeHealthReport: (brokerId, epoch, report) => handovers.onHeartbeat(brokerId, epoch, report),
    takeFreeSpace: (brokerId, epoch, percent) => replacer.takeFreeSpace(brokerId, epoch, percent),
    onReassignment: (image, records) => replacer.onReassignment(image, records),
    replaceReplicas: () =>
      writer.unasked('replaceReplicas', ({ image }) =>
        replacer.run(image, records => writer.append(records, true)),
      ),
    reset() {
      replacer.reset();
      health.clear();
    },
  };
}
