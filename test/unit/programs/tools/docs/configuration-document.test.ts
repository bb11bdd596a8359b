import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { configurationDocument } from '../../../../../src/programs/tools/docs/configuration-document.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';

test('docs/reference/CONFIGURATION.md is what the code says (npm run docs prints it)', () => {
  expect(readFileSync(join(projectRoot, 'docs/reference/CONFIGURATION.md'), 'utf8')).toBe(
    configurationDocument(),
  );
});
