import { testEverydayUse } from './everyday.ts';
import { arm64 } from './systems.ts';

testEverydayUse(arm64, 'linux-arm64');
