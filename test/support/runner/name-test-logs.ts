import { join, relative } from 'node:path';
import { expect } from 'vitest';
import { projectRoot } from '../checkout/project.ts';

/* A set-up file: `step-logs.ts` collects the logs of a test file in a folder with that file's path. */

const stepLogs = process.env['STEP_LOGS'];
if (stepLogs !== undefined)
  process.env['TEST_LOGS'] = join(stepLogs, relative(projectRoot, expect.getState().testPath!));
