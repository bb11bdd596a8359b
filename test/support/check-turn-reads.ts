import { afterEach } from 'vitest';
import { turnReads } from './turn-reads.ts';

afterEach(() => turnReads.check());
