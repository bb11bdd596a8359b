/*
 * Prints src/common/protocol/kafka-apis.ts from the names of the files in messages/. The program cannot read that
 * folder itself, because the bundler must see every import. `npm run docs` saves the output, and a test compares it.
 */
import { readdirSync } from 'node:fs';

/** The same number as in api-keys.ts, which this script cannot import before the build. */
const OWN_APIS_FROM = 30_000;

const apis = readdirSync(new URL('../../src/common/protocol/messages', import.meta.url))
  .map(file => ({
    file,
    apiKey: Number.parseInt(file, 10),
    name: file
      .replace(/^\d+-|\.ts$/g, '')
      .replaceAll('-', '_')
      .toUpperCase(),
  }))
  .filter(({ apiKey }) => apiKey < OWN_APIS_FROM)
  .sort((a, b) => a.apiKey - b.apiKey);

process.stdout.write(`// \`npm run docs\` prints this file from the folder messages/. Do not edit it.
import type { Api } from './api.ts';
${apis.map(({ name, file }) => `import { ${name} } from './messages/${file}';`).join('\n')}

/**
 * Every API that Apache Kafka defines, in the order of the API keys. This list loads all definitions, so code that
 * needs only some APIs imports their values instead.
 */
export const KAFKA_APIS: readonly Api[] = [
${apis.map(({ name }) => `  ${name},`).join('\n')}
];
`);
