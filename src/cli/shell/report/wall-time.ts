/** The time of a write, to the second. Its writer may have stored any number. */
export function wallTime({ wallTimeMs }: { readonly wallTimeMs: number }): string {
  // A `Date` holds up to 8.64e15 ms, and `toISOString` throws beyond that.
  const isDate = Number.isFinite(wallTimeMs) && Math.abs(wallTimeMs) < 8.64e15
  return isDate ? new Date(wallTimeMs).toISOString().replace(/\.\d+Z$/, 'Z') : 'unknown'
}
