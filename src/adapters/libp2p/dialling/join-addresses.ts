/**
 * Tracks the bootstrap addresses of the option `join`. One that has never led to a peer is likely a
 * mistake, so it gets one warning in the log.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import { parseAddress, type ParsedAddress } from '../addresses.ts'
import { isUrl } from '../join-url.ts'

/**
 * The time from the first failure to the warning. Peers that are started together do not all listen
 * at once.
 */
const graceMs = 8_000

export class JoinAddresses {
  readonly #clock: Clock
  readonly #logger: Logger | undefined
  /** All join addresses, as text. */
  readonly #texts = new Set<string>()
  /**
   * The join addresses that have not led to a peer yet. One that names a peer is listed by that
   * peer's id, and any other by its text.
   */
  readonly #awaited = new Set<string>()
  /** Cancels the pending warning of each failed address. */
  readonly #warnings = new Map<string, () => void>()

  constructor(clock: Clock, logger: Logger | undefined) {
    this.#clock = clock
    this.#logger = logger
  }

  add(addresses: readonly string[]): void {
    for (const address of addresses.map(text =>
      isUrl(text) ? { text, peer: undefined } : parseAddress(text)
    )) {
      if (address === undefined || this.has(address.text)) continue
      this.#texts.add(address.text)
      this.#awaited.add(address.peer ?? address.text)
    }
  }

  has(text: string): boolean {
    return this.#texts.has(text)
  }

  answered(peerOrAddress: string): void {
    this.#awaited.delete(peerOrAddress)
  }

  failed({ text, peer }: Pick<ParsedAddress, 'text' | 'peer'>, error: unknown): void {
    if (!this.has(text) || this.#warnings.has(text)) return
    const warn = (): void => {
      if (!this.#awaited.has(peer ?? text)) return
      const advice =
        'Check that the peer runs, that no firewall is in the way, and that host, port and /ws are as it prints them.'
      const message = `Cannot join by ${text} so far. ${reasonOf(error)}. ${advice}`
      this.#logger?.warn('an address to join by leads to no peer', {
        address: text,
        code: 'ERR_BOOTSTRAP_ADDR',
        message
      })
    }
    this.#warnings.set(text, this.#clock.schedule(graceMs, warn))
  }

  stop(): void {
    this.#texts.clear()
    for (const cancel of this.#warnings.values()) cancel()
  }
}

function reasonOf(error: unknown): string {
  const text = String(error)
  if (text.includes('ECONNREFUSED')) return 'At that port nothing listens'
  if (/ENOTFOUND|EAI_AGAIN/.test(text)) return 'Its name does not resolve'
  if (text.includes('EncryptionFailedError')) return 'What answers there is no peer, or hangs up'
  return (error instanceof Error ? error.message : text).slice(0, 200).replace(/\.$/, '')
}
