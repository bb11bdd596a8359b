/** The limit of a wait that takes seconds, in a check whose faults or machines may stretch it to more than a minute. */
export const FAULT_PATIENCE = { timeout: 90_000, interval: 50 };
