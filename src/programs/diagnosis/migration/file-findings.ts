import { isDiskError } from '../../../broker/log/disk/log-directory-state.ts';
import type { ConfigReport } from '../../../common/config/loader/config-loader.ts';
import { type ConfigMessage, formatConfigMessage } from '../../../common/config/config-message.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { propertyLine } from '../../../common/config/properties/properties-file.ts';
import { loadMetaProperties, MetaPropertiesError } from '../../../broker/log/directories/meta-properties.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { adviceFor } from './broker-findings.ts';
import type { MigrationSurvey } from './migration-survey.ts';
import type { MigrationFinding } from './finding.ts';

const RUN_ON_NODE =
  "Run this check on the node's machine, as the user and in the working directory of its service.";

/** The report of `odradek config check` on a node's file. */
export interface CheckedFile extends ConfigReport {
  /** The warnings that say that a part could not be checked. */
  readonly unchecked: readonly ConfigMessage[];
}

/** Checks whether Odradek starts with a node's configuration file and directories. Only reads them. */
export function fileFindings(disk: Disk, report: CheckedFile, survey: MigrationSurvey): MigrationFinding[] {
  const { config, problems, warnings, unchecked } = report;
  const subject = 'file';
  const findings = [
    ...problems.map((problem): MigrationFinding => {
      const detail = formatConfigMessage(problem);
      return {
        result: 'blocker',
        subject,
        detail,
        names: [problem.key],
        advice: adviceFor(problem.key),
      };
    }),
    ...warnings.map((warning): MigrationFinding => {
      const detail = formatConfigMessage(warning);
      return unchecked.includes(warning)
        ? { result: 'unknown', subject, detail, advice: RUN_ON_NODE }
        : { result: 'warning', subject, detail, names: [warning.key] };
    }),
  ];
  if (config === undefined) {
    return [
      ...findings,
      { result: 'unknown', subject, detail: 'the directories are checked once the file is valid' },
    ];
  }
  if (problems.length === 0) findings.push({ result: 'ok', subject, detail: 'Odradek accepts this file' });
  return [...findings, ...directoryFindings(disk, config, survey)];
}

/** Apache Kafka writes its id in UTF-8, reads it as Latin-1, and keeps the blanks at its end. */
function clusterIdAdvice(stored: string, ofBrokers: string): string {
  const readings = [ofBrokers, Buffer.from(ofBrokers, 'latin1').toString()];
  if (!readings.some(each => each.trimEnd() === stored)) return 'Give -b and -c of the same cluster.';
  return (
    'Apache Kafka and Odradek read this id differently. In the meta.properties of each directory, replace its line ' +
    `by this one, which both read alike: ${propertyLine('cluster.id', ofBrokers)}`
  );
}

function directoryFindings(disk: Disk, config: KafkaConfig, survey: MigrationSurvey): MigrationFinding[] {
  const { nodeId, metadataLogDir, logDirs } = config;
  const subject = `node ${nodeId}`;
  const unknown = (detail: string): MigrationFinding => ({
    result: 'unknown',
    subject,
    detail,
    advice: RUN_ON_NODE,
  });
  const directories = [...new Set([metadataLogDir, ...logDirs])];
  try {
    if (directories.every(path => disk.statSync(path) === undefined)) {
      return [unknown(`this machine does not have ${directories.join(', ')}`)];
    }
    const { clusterId, unformatted, unreadable } = loadMetaProperties(disk, directories, nodeId);
    if (clusterId !== survey.clusterId) {
      const detail = `the directories belong to cluster ${clusterId}, but the brokers to ${survey.clusterId}`;
      return [{ result: 'blocker', subject, detail, advice: clusterIdAdvice(clusterId, survey.clusterId) }];
    }
    const advice = 'Mount the disk of that directory, or correct log.dirs and metadata.log.dir.';
    const findings = [
      ...Array.from(unreadable, ([path, error]) => unknown(`${path} cannot be read: ${error.message}`)),
      ...unformatted.map(
        (path): MigrationFinding => ({
          result: 'blocker',
          subject,
          detail: `${path} is not formatted`,
          advice,
        }),
      ),
    ];
    const detail = `the directories belong to this node and this cluster: ${directories.join(', ')}`;
    return findings.length > 0 ? findings : [{ result: 'ok', subject, detail }];
  } catch (error) {
    if (error instanceof MetaPropertiesError) {
      // The advice of a start, to format the directory, would be wrong for a node that has data elsewhere.
      const detail = error.message.replace(/; run .* first$/, '');
      return [
        {
          result: 'blocker',
          subject,
          detail,
          advice: 'Check node.id, log.dirs and the mounts. Do not format.',
        },
      ];
    }
    if (isDiskError(error)) return [unknown(`the directories cannot be read: ${error.message}`)];
    throw error;
  }
}
