/**
 * The compiler and the linter are Go programs. With one thread and fewer garbage collections they
 * take a third less CPU time.
 */
export const goSettings = { GOMAXPROCS: '1', GOGC: '300', GOMEMLIMIT: '2GiB' } as const

/**
 * A simulated cluster leaves much garbage. Collecting it less often, and without helper threads,
 * takes Node.js less CPU time.
 */
export const garbageFlags: readonly string[] = [
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--initial-old-space-size=512',
  '--single-threaded-gc'
]
