/** The fields in the fragment of an invite link. A browser sends a fragment to no server. */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { kindOf, urlOf } from '../../support/text.ts'

export type Field = [name: string, value: string]

const linkLengthMax = 65_536
/** An invitation that ends before its relay, perhaps with the dots of an app that has shortened it. */
const CUT_INVITATION = /^invitation=(?:[\da-f]{0,64}|[\da-f]{64}&[a-z;]{0,9})(?:\.+|…|%E2%80%A6)?$/

/** `problem` must quote nothing of the link: in a damaged link, the secret can be in any field. */
export function inviteError(problem: string): StoreError {
  return new StoreError('ERR_INVITE', `This invite link ${problem}`)
}

export function linkWith(page: string | URL, fields: Field[]): string {
  return `${linkText(page).replace(/#.*/s, '')}#${new URLSearchParams(fields).toString()}`
}

/**
 * True for the link of a personal invitation, even if its later fields are cut off. Such a link
 * invites a person without giving her the group's secret: it has a field `invitation` in place of
 * `secret`. An app's own links may have a field of that name too. So the link counts only if that
 * field has 64 hexadecimal digits and the link also names a relay, or if its whole fragment is the
 * beginning of such a link.
 */
export function isInvitationLink(link: string | URL): boolean {
  const fragment = fragmentOf(link)
  if (CUT_INVITATION.test(fragment.replace(/\s|%(?:20|0D|0A|09)/gi, ''))) return true
  const fields = fieldsOf(apartFromRoute(fragment))
  const hasSecret = /^[\da-f]{64}$/.test(fields.get('invitation') ?? '')
  return hasSecret && fields.has('relay') && !fields.has('secret')
}

/** The fragment of a link, without `#`. A text that is no URL is taken as a fragment. */
export function fragmentOf(link: string | URL): string {
  const text = linkText(link)
  if (text.length > linkLengthMax) throw inviteError(`has more than ${linkLengthMax} characters.`)
  if (text.includes('#')) return text.slice(text.indexOf('#') + 1)
  if (urlOf(text) === undefined) return text
  // This URL has no fragment. If it has an invite's fields all the same, its `#` was dropped or
  // encoded as `%23`.
  if (/secret=.*&replicas=|%23(?:secret|cluster)(?:=|%3D)/is.test(text))
    throw inviteError('is damaged: it has lost its "#". Ask for the link again.')
  return ''
}

/**
 * Undoes what mail programs do to a link: they wrap it, and write `&` as HTML does. A browser shows
 * a pasted line break as `%20`. So white space is removed, except in the fields that `spaced`
 * names, whose values may really contain spaces.
 */
export function fieldsOf(fragment: string, spaced: readonly string[] = []): URLSearchParams {
  const fields = fragment
    .replace(/[\r\n]/g, '')
    .split(/&(?:amp;)?/)
    .map(field =>
      spaced.some(name => field.startsWith(`${name}=`))
        ? field
        : field.replace(/\s|%(?:20|0D|0A|09)/gi, '')
    )
  return new URLSearchParams(fields.join('&'))
}

/**
 * Separates the fields from a hash router's route before them, as in `/list?secret=…`, and from a
 * query or a second fragment after them, as in `…?utm_source=mail`.
 */
export function apartFromRoute(fragment: string): string {
  return fragment.replace(/[?#]/g, '&').replace(/^[^=]*(?:[/!]|%2F|%3F|%23)/i, '')
}

/**
 * Removes the punctuation that a link has picked up from the sentence around it, such as a full
 * stop. Use it only for a value that must end in a letter or a digit, such as a peer id.
 */
export function withoutSentenceEnd(value: string): string {
  return value.replace(/(?<=[a-z\d])[^a-z\d]+$/i, '')
}

function linkText(link: unknown): string {
  if (typeof link === 'string' || link instanceof URL) return String(link)
  throw new StoreError('ERR_OPTIONS', `A link must be a text or a URL, got ${kindOf(link)}.`)
}
