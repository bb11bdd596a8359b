import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import { VERSION } from '../../../common/base/version.ts';
import type { Disk, Runtime } from '../../../common/runtime/runtime.ts';
import { descriptorLimit } from '../network/descriptor-limit.ts';

const OPEN_FILES_DIRECTORY = '/proc/self/fd';
const IO_FILE = '/proc/self/io';

/**
 * Process and event loop metrics, under the names used by Prometheus's client libraries, including the one for Node.
 */
export function processMetrics({ process, disk }: Runtime): MetricSource {
  let before = process?.eventLoop();
  return function* write(page) {
    page.open('odradek_build_info', 'gauge', 'The version that this node runs.');
    page.add(1, metricLabels({ version: VERSION }));
    if (process === undefined || before === undefined) return;
    const { residentBytes, heapUsedBytes, externalBytes } = process.memory();
    page.single(
      'process_cpu_seconds_total',
      'counter',
      'CPU time of the process, seconds.',
      process.cpuSeconds(),
    );
    page.single(
      'process_start_time_seconds',
      'gauge',
      'When the process has started.',
      process.startedMs / 1_000,
    );
    page.single('process_resident_memory_bytes', 'gauge', 'Resident memory.', residentBytes);
    page.single('nodejs_heap_size_used_bytes', 'gauge', 'Memory of JavaScript objects.', heapUsedBytes);
    page.single('nodejs_external_memory_bytes', 'gauge', 'Memory of buffers.', externalBytes);
    yield;
    if (disk.statSync(OPEN_FILES_DIRECTORY) !== undefined) {
      const openFiles = disk.readDirectorySync(OPEN_FILES_DIRECTORY).length;
      page.single('process_open_fds', 'gauge', 'Open files and sockets.', openFiles);
    }
    const limit = descriptorLimit(disk);
    if (limit !== undefined) page.single('process_max_fds', 'gauge', 'The most files and sockets.', limit);
    yield;
    for (const [, way, bytes] of readIoCounts(disk).matchAll(/^(read|write)_bytes: (\d+)$/gm)) {
      const help = `Bytes that the process has ${way === 'read' ? 'read from' : 'written to'} disks.`;
      page.single(`kafka_server_kafkaserver_linux_disk_${way}_bytes`, 'counter', help, Number(bytes));
    }
    const { meanMs, p99Ms, maxMs } = process.timerDelays();
    const delay = (suffix: string, help: string, ms: number): void =>
      page.single(
        `nodejs_eventloop_lag_${suffix}seconds`,
        'gauge',
        `${help} since the last page.`,
        ms / 1_000,
      );
    delay('mean_', 'The mean delay of the event loop', meanMs);
    delay('p99_', 'The delay of the event loop that 1 percent of its turns exceed', p99Ms);
    delay('max_', 'The longest delay of the event loop', maxMs);
    const now = process.eventLoop();
    const activeMs = now.activeMs - before.activeMs;
    const idleMs = now.idleMs - before.idleMs;
    before = now;
    const idleShare = activeMs + idleMs > 0 ? idleMs / (activeMs + idleMs) : 1;
    // One event loop does the work of Apache Kafka's two thread pools.
    const help =
      'The part of the time for which the event loop had nothing to do, 0 to 1, since the last page.';
    page.single(
      'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
      'gauge',
      help,
      idleShare,
    );
    page.single('kafka_network_socketserver_networkprocessoravgidle_percent', 'gauge', help, idleShare);
  };
}

/** Empty where the system does not count, or does not let the process read its counts. */
function readIoCounts(disk: Disk): string {
  try {
    return disk.readFileSync(IO_FILE).toString('latin1');
  } catch {
    return '';
  }
}
