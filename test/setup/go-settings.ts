/**
 * The compiler and the linter are Go programs. With one thread and fewer garbage collections they
 * take a third less CPU time.
 */
export const goSettings = { GOMAXPROCS: '1', GOGC: '300', GOMEMLIMIT: '2GiB' } as const
