/**
 * *Excuses* are known anomalies that a check counts and tolerates. These are the ones of
 * simulations without devices. Each takes two faults together, and has a row in "What the checks
 * excuse" of `src/simulation/README.md`.
 */
export const ringExcuses = {
  handedOver: 'a peer hands a deleted key over, and is then cut off',
  unacknowledged: 'a write reaches no owner, and its only holder goes',
  misdated: 'a wrong clock dates a write, and an owner misses it',
  evicted: 'all holders of a write are cut off, and an operator evicts them'
} as const
