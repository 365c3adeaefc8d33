/**
 * The number of the format in which this version stores its data. `docs/reference/stored-formats.md`
 * lists the formats, and says what to do for a new one.
 *
 * There are two numbers. The *format* rises with every change of the stored rows. The *label* rises
 * only when an older release could no longer use the storage, because rows were converted.
 */
import { StoreError } from './errors.ts'

/** The format of the rows that this version writes. */
export const storedFormat = 3

/**
 * The oldest format whose rows this version uses without converting them. The later formats have
 * only added kinds of rows. Each older format is converted by a step in
 * `store/engine/disk/earlier-releases/migration/migration.ts`.
 */
export const unconvertedFormat = 2

/**
 * The *label*, which is the number on the outside of a storage: in a folder's `FORMAT` file, and as
 * the version of an IndexedDB database. Every release refuses a storage whose label is higher than
 * its own, before it touches anything. So a peer can be rolled back only to a release with the same
 * label.
 *
 * A format that converts rows gets its own number as its label. Format 2 is the exception: it
 * converts the rows of format 1, but was released with the label 1. So formats 1 to 3 all have the
 * label 1.
 */
export const storedLabel: number = unconvertedFormat > 2 ? unconvertedFormat : 1

/**
 * The first release that reads {@link unconvertedFormat}. It is stored beside the label, so that an
 * older release, when it refuses the storage, can tell its user which release to install.
 */
export const readableSince = '0.1.0'

/**
 * Makes the error for a storage that a later release wrote. `found` is the number in that storage,
 * or `undefined` if it is damaged. `needs` is the first release that can read it, if that is known.
 * `details` are added to the error's details.
 */
export function unknownFormatError(
  location: string,
  found: number | undefined,
  needs?: string,
  details: object = {}
): StoreError {
  const format = found === undefined ? 'a later format' : `format ${found}`
  const release = needs === undefined ? 'a newer dynamesh' : `dynamesh ${needs} or newer`
  const message =
    `The storage ${location} has ${format}, which this dynamesh does not know. ` +
    `Install ${release}; nothing was changed.`
  return new StoreError('ERR_STORE_VERSION', message, {
    details: { ...details, location, found, supported: storedLabel, needs }
  })
}
