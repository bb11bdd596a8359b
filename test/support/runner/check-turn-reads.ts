import { afterEach } from 'vitest';
import { turnReads } from '../runtime/turn-reads.ts';

afterEach(() => turnReads.check());
