/**
 * How albums share bytes, for `album.ts`. An *album* is a group's file store at a relay, and a
 * member's *statement* lists the files that it must keep.
 *
 * When a group replaces its invite link, it gets a new album. That album copies nothing. It
 * *borrows* each file from its *home*, the album to which the file was uploaded. Say that Ada has
 * uploaded a photo, and Ben then replaces the link. The new album lists the photo, and reads its
 * bytes from the old album, which must keep them for as long as that is so.
 *
 * The home keeps no reference counts, which a crash could leave wrong. It only notes which albums
 * have borrowed. Before it deletes bytes, it asks those borrowers which files they list (mark and
 * sweep).
 *
 * Each album changes its record under its own lock. Two albums may ask each other at once, so an
 * album never asks while it holds that lock, or they could deadlock. So the functions here only
 * ask, and return what the caller then changes under the lock. `neighbour(id)` gives access to
 * another album.
 */
import type { AlbumHost } from './host.ts'
import { dayMs } from './limits.ts'
import { filtered, isListed, type AlbumRecord } from './record.ts'

/**
 * A borrower commits its record only some time after the loan. If the home asked it in between, it
 * would not list the file yet, and the home would delete bytes that are needed. So the home deletes
 * no bytes until its latest loan is this old.
 */
const loanMs = dayMs
/**
 * One statement borrows from at most this many homes, to limit the calls to other albums. On
 * Cloudflare each such call is a subrequest, and one request may make only 50 of those.
 */
const homesOfStatementMax = 16

type Change = (record: AlbumRecord) => AlbumRecord

export interface Loans {
  /** The home of each borrowed file, by the file's name. */
  readonly homes: ReadonlyMap<string, string>
  /**
   * The files whose homes were not asked, because of `homesOfStatementMax`. They wait for the next
   * statement.
   */
  readonly deferred: ReadonlySet<string>
}

/** Looks for the `lacking` files in the albums `from`, and borrows each file from its home. */
export async function borrow(
  id: string,
  lacking: ReadonlySet<string>,
  from: readonly string[],
  { neighbour }: AlbumHost
): Promise<Loans> {
  const namesByHome = new Map<string, Set<string>>()
  const albumsToAsk = lacking.size === 0 ? [] : new Set(from)
  for (const earlier of albumsToAsk)
    for (const [name, home] of (await neighbour(earlier).inventory()).homes)
      if (lacking.has(name) && home !== id)
        namesByHome.set(home, (namesByHome.get(home) ?? new Set()).add(name))
  const offers = [...namesByHome]
  const homes = new Map<string, string>()
  for (const [home, names] of offers.slice(0, homesOfStatementMax))
    for (const name of await neighbour(home).lend(id))
      if (names.has(name) && !homes.has(name)) homes.set(name, home)
  const deferred = offers.slice(homesOfStatementMax).flatMap(([, names]) => [...names])
  return { homes, deferred: new Set(deferred) }
}

/**
 * Asks the borrowers which files they list. Resolves to a change of the record, which forgets the
 * borrowers that list none of this album's files, and frees the deleted files that no borrower
 * lists.
 */
export async function releaseOfLoans(
  id: string,
  asked: AlbumRecord,
  { neighbour, clock }: AlbumHost
): Promise<Change> {
  const listed = new Set<string>()
  const active = new Set<string>()
  const settledByMs = clock.wallMs() - loanMs
  for (const borrower of asked.borrowers.keys())
    for (const [name, home] of (await neighbour(borrower).inventory()).homes)
      if (home === id) {
        listed.add(name)
        active.add(borrower)
      }
  return record => {
    const hasRecentLoan = [...record.borrowers.values()].some(lentMs => lentMs > settledByMs)
    if (hasRecentLoan) return record
    return {
      ...record,
      borrowers: filtered(record.borrowers, (_, borrower) => active.has(borrower)),
      files: filtered(record.files, (file, name) => isListed(file) || listed.has(name))
    }
  }
}

/** Asks the homes which files they still have. Resolves to each lost file, with its home. */
export async function lostLoans(
  { files }: AlbumRecord,
  { neighbour }: AlbumHost
): Promise<ReadonlyMap<string, string>> {
  const lost = new Map<string, string>()
  const ownByHome = new Map<string, ReadonlySet<string>>()
  for (const [name, { home }] of files) {
    if (home === undefined) continue
    const own = ownByHome.get(home) ?? new Set((await neighbour(home).inventory()).own)
    ownByHome.set(home, own)
    if (!own.has(name)) lost.set(name, home)
  }
  return lost
}
