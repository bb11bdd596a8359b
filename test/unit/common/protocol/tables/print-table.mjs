// Prints the table of a release of Apache Kafka: node print-table.mjs FOLDER_OF_ITS_JARS
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { strFromU8, unzipSync } from 'fflate';

/** The sections of the table, each with the jar that has its definitions. */
const JARS = {
  messages: 'kafka-clients',
  metadataRecords: 'kafka-metadata',
  groupCoordinatorRecords: 'kafka-group-coordinator',
  transactionRecords: 'kafka-transaction-coordinator',
  raftRecords: 'kafka-raft',
  shareCoordinatorRecords: 'kafka-share-coordinator',
  remoteStorageRecords: 'kafka-storage',
};

function definitionsIn(folder, artifact) {
  const jar = readdirSync(folder).find(name => new RegExp(`^${artifact}-[\\d.]+\\.jar$`).test(name));
  if (jar === undefined) throw new Error(`${folder} has no jar of ${artifact}`);
  const files = unzipSync(readFileSync(join(folder, jar)), { filter: ({ name }) => name.endsWith('.json') });
  return Object.values(files)
    .map(bytes => strFromU8(bytes).replace(/^\s*\/\/.*$/gm, ''))
    .map(text => JSON.parse(text, (key, value) => (key === 'about' ? undefined : value)))
    .map(definition => ({ ...definition, fields: definition.fields ?? [] }))
    .sort((a, b) => (a.apiKey ?? -1) - (b.apiKey ?? -1) || (a.name < b.name ? -1 : 1));
}

const sections = Object.entries(JARS).map(([section, artifact]) => {
  const lines = definitionsIn(process.argv[2], artifact).map(each => `  ${JSON.stringify(each)}`);
  return ` "${section}": [\n${lines.join(',\n')}\n ]`;
});
console.log(`{\n${sections.join(',\n')}\n}`);
