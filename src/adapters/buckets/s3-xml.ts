/** Reads the XML documents with which S3 answers, and escapes text for the XML of requests. */
import { parseXml, XmlElement, XmlError } from '@rgrove/parse-xml'

export type { XmlElement }

/**
 * S3 lists a key with a control character as `a&#x1;b`, which XML forbids. We write no such key,
 * but one that somebody else has stored would make the whole listing unreadable. So these
 * references are replaced before parsing.
 */
const CONTROL_REFERENCE = /&#(?:x0*1?[\da-f]|0*(?:[12]?\d|3[01]));/gi

/** The root of a whole, well-formed document, or `undefined` for any other text. */
export function rootOf(text: string): XmlElement | undefined {
  try {
    // During a long call S3 sends spaces to keep the connection, also before the declaration.
    return parseXml(text.trimStart().replaceAll(CONTROL_REFERENCE, '\uFFFD')).root ?? undefined
  } catch (error) {
    if (error instanceof XmlError) return undefined
    throw error
  }
}

/** The children with this tag. */
export function elementsOf(parent: XmlElement, tag: string): XmlElement[] {
  return parent.children
    .filter(child => child instanceof XmlElement)
    .filter(({ name }) => name === tag)
}

/** The text of the first child with this tag. */
export function textOf(parent: XmlElement, tag: string): string | undefined {
  return elementsOf(parent, tag)[0]?.text
}

/**
 * The time in the child with this tag. An object without a valid time counts as stored just now, so
 * that no cleanup of old objects deletes it.
 */
export function timeOf(parent: XmlElement, tag: string): number {
  return Date.parse(textOf(parent, tag) ?? '') || Date.now()
}

/** An element that has only a text, such as `<Key>a&#38;b</Key>`. */
export function textElement(tag: string, text: string): string {
  return `<${tag}>${text.replaceAll(/[&<>]/g, sign => `&#${sign.charCodeAt(0)};`)}</${tag}>`
}
