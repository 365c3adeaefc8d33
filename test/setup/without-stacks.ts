/**
 * Runs code that throws and catches thousands of errors. Most of its time would go into stack
 * traces that nobody reads.
 */
export async function withoutStacks(run: () => unknown): Promise<void> {
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = 0
  try {
    await run()
  } finally {
    Error.stackTraceLimit = limit
  }
}
