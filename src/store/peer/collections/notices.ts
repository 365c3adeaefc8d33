/** Diagnostics about the application's own code: an outdated schema, or lost fields. */
import type { EngineLink } from '../service/engine-link.ts'

export class Notices {
  readonly #engineLink: Pick<EngineLink, 'events' | 'options'>
  /** For each collection, the highest schema version that `collection:newer` has reported. */
  readonly #reportedVersions = new Map<string, number>()
  #hasReportedDrop = false

  constructor(engineLink: Pick<EngineLink, 'events' | 'options'>) {
    this.#engineLink = engineLink
  }

  /** The event comes after the read, so that a listener cannot run in the middle of it. */
  newerVersion(list: string, newerVersion: number): void {
    const { events } = this.#engineLink
    const [collection = list] = list.split(':', 1)
    if (
      !events.hears('collection:newer') ||
      newerVersion <= (this.#reportedVersions.get(collection) ?? 0)
    )
      return
    this.#reportedVersions.set(collection, newerVersion)
    void Promise.resolve().then(() => events.emit('collection:newer', { collection, newerVersion }))
  }

  /** This is no `error` event, because the calls succeed, and a program may mean to drop the fields. */
  fieldsDropped(list: string): void {
    if (this.#hasReportedDrop) return
    this.#hasReportedDrop = true
    const message =
      `A put and a delete of an entry of ${JSON.stringify(list)} drop fields that this program ` +
      'does not know. Use moveEntry to keep them.'
    this.#engineLink.options.logger.warn(message, { list })
  }
}
