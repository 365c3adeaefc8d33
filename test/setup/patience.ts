/**
 * How long a test waits for a state. Just under the timeout of a test, so that a failure names its
 * line.
 */
export const patienceMs = 50_000
