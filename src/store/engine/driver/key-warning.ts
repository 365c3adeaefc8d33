/** Tells an operator of `keysMax` in time: handoff and repair already stop at 15/16 of it. */
const warnedShare = 0.8

export function keyWarning(keys: number, keysMax: number): string | undefined {
  return keys < keysMax * warnedShare
    ? undefined
    : `This peer holds ${keys} of at most ${keysMax} keys. Add a server, or raise keysMax (--keys-max).`
}
