import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { apiKeyOf } from '../../../../src/common/protocol/api.ts';
import { ApiKeys } from '../../../../src/common/protocol/api-keys.ts';
import { KAFKA_APIS } from '../../../../src/common/protocol/kafka-apis.ts';
import { projectRoot } from '../../../support/checkout/project.ts';

test('kafka-apis.ts lists the files of messages/ (npm run docs prints it)', () => {
  const script = join(projectRoot, 'bin/build/print-kafka-apis.mjs');
  const saved = readFileSync(join(projectRoot, 'src/common/protocol/kafka-apis.ts'), 'utf8');
  expect(saved.replaceAll('\r', '')).toBe(execFileSync(process.execPath, [script], { encoding: 'utf8' }));
});

test('each API key has one value, with the request and the response of that key', () => {
  expect(KAFKA_APIS.map(apiKeyOf)).toEqual(Object.values(ApiKeys));
  expect(KAFKA_APIS.map(({ request, response }) => [request.kind, response.kind, response.apiKey])).toEqual(
    Object.values(ApiKeys).map(apiKey => ['request', 'response', apiKey]),
  );
});
