/** Partitions cannot be moved as asked. The message says why, and what to do. */
export class PlanError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'PlanError';
  }
}
