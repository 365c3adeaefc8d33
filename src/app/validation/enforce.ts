/**
 * Installs a server's write validation: the model's schemas and roles first, and then the storage
 * quotas. It also works on a server that runs none of the app's other services.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Validator } from '../../dynamo/core/write-check.ts'
import type { Peer } from '../../store/api/peer.ts'
import { checkWrites } from '../runtime/write-check.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { quotaValidator } from '../quota/check.ts'
import { Counts } from '../quota/counts.ts'
import type { NamesUnder } from '../members/erasing.ts'
import type { CheckedRules } from '../model/rules.ts'
import { rememberFields, type EarlierFields } from './earlier-fields.ts'
import { modelValidatorOf } from './server-check.ts'

export interface Enforcement {
  /** The validator, or `undefined` for rules that need no check. */
  readonly validator: Validator | undefined
  /** The usage counters, which exist only with the option `space`. */
  readonly counts: Counts | undefined
  /**
   * Saves the usage counters and ends the background work, which also ends with the peer. Await it
   * before the peer stops. Otherwise the latest writes are missing from the stored usage, until a
   * scan counts it anew. It never rejects.
   */
  stop(): Promise<void>
}

/** `onError` gets what the app's functions throw, and failures of counting. It must not throw. */
export function enforceRules(
  namesUnder: NamesUnder,
  peer: Peer,
  rules: CheckedRules,
  onError?: (error: unknown) => void
): Enforcement {
  const lifetime = abortOnStop(peer)
  const { signal } = lifetime
  const report = (error: unknown): void => {
    if (!signal.aborted && !isTransientError(error)) (onError ?? print)(error)
  }
  const counts = rules.space && new Counts({ peer, rules, namesUnder, signal, onError: report })
  // `rememberFields` fills this map with the fields that earlier models had. The validator needs
  // them for a write with a field that this model lacks. If a later deploy may add the field, the
  // write has to wait. If the field was dropped, the write must not wait.
  const earlier: EarlierFields = new Map()
  if (rules.model) void rememberFields(peer, rules.model, earlier, { signal, onError: report })
  // The quota check counts each write that it lets pass, so it comes last.
  const ofModel = modelValidatorOf(rules, onError, earlier)
  const ofSpace = counts && quotaValidator(counts)
  const validator: Validator | undefined =
    ofModel && ofSpace ? write => ofModel(write) ?? ofSpace(write) : (ofModel ?? ofSpace)
  if (validator !== undefined) checkWrites(peer, validator)
  return {
    validator,
    counts,
    stop: async () => {
      lifetime.abort()
      await counts?.ledger.saveAll()
    }
  }
}

/**
 * True for the errors of an outage or a full server. They are not passed to `onError`, because they
 * are reported elsewhere, and the background work that has met them is tried again.
 */
const isTransientError = (error: unknown): boolean =>
  isStoreError(error) &&
  (['QuorumError', 'ClosedError'].includes(error.class) ||
    ['ERR_QUOTA', 'ERR_MAX_KEYS'].includes(error.code))

function print(error: unknown): void {
  // oxlint-disable-next-line no-console -- Nobody else would learn that a quota may not hold.
  console.error(
    "dynamesh: counting the space of a team, or storing the model's fields, has failed, and is tried again:",
    error
  )
}
