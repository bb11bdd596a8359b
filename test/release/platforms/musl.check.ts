import { testEverydayUse } from './everyday.ts';
import { musl } from './systems.ts';

testEverydayUse(musl, 'linux-x64');
