import fc from 'fast-check';

// The same cases in every run; `SEED=n npm test` draws others.
fc.configureGlobal({ seed: Number(process.env['SEED'] ?? 7) });
