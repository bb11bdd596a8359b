import { type BatchJob, batchJob, OFFLOADED_BYTES_MIN } from '../../log/append/batch-offloader.ts';
import { isHeaderEnough } from '../../log/append/header-validation.ts';
import { isLargeBatch, scanLargeBatch, scannedBatch } from '../../log/append/large-batches.ts';
import type { ProduceRequest } from '../../../common/protocol/messages/00-produce.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { Rights } from './rights.ts';

/**
 * Has workers check the batches of a Produce request that would block the event loop or keep it busy. Returns
 * `undefined` if there are none. Never rejects: the validator checks a batch without a scan itself.
 */
export function scanInWorkers(
  { topicData }: ProduceRequest,
  broker: BrokerServices,
  rights: Rights<'Write Topic'>,
): Promise<void> | undefined {
  let scans: Promise<void>[] | undefined;
  let jobs: BatchJob[] | undefined;
  for (const { name, topicId, partitionData } of topicData) {
    for (const { index, records } of partitionData) {
      if (records === null) continue;
      const isLarge = isLargeBatch(records);
      if (!isLarge && records.length < OFFLOADED_BYTES_MIN) continue;
      // Records that will be refused need no scan.
      const topic = name !== '' ? name : broker.metadata().topics.topicById(topicId)?.name;
      if (topic === undefined) break;
      const config = broker.logManager.getLog({ topic, partition: index })?.config;
      if (config && isHeaderEnough(new RecordBatch(records), topic, config, broker.runtime.clock.wallMs()))
        continue;
      const job = isLarge ? undefined : config && batchJob(records, config);
      if (!isLarge && job === undefined) continue;
      // The check against the schemas has decompressed and scanned the batch already.
      if (job?.target === undefined && scannedBatch(records) !== undefined) continue;
      if (!rights.allowsQuietly('Write Topic', topic)) break;
      if (job !== undefined) {
        jobs ??= [];
        jobs.push(job);
      } else {
        const maxBytes = broker.config.int('batch.decompressed.max.bytes');
        scans ??= [];
        scans.push(logFailure(scanLargeBatch(broker.runtime.executor, records, maxBytes), broker));
      }
    }
  }
  // A request quota counts only the time on the event loop, so the work stays there while such a quota is set.
  const offloaded =
    jobs && !broker.quotas.request.isEnabled ? broker.batchOffloader.offload(jobs) : undefined;
  const waiting = offloaded && logFailure(offloaded, broker);
  return scans === undefined ? waiting : Promise.all([...scans, waiting]).then(() => {});
}

function logFailure(scan: Promise<void>, { logger }: BrokerServices): Promise<void> {
  return scan.catch((error: unknown) => {
    logger.warn('a large batch could not be checked by a worker', { error: String(error) });
  });
}
