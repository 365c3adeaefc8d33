/**
 * Encrypts (*seals*) a *notice*, the text of a push notification, at its sender, and decrypts it in
 * the service workers of the group's other members. This file uses only WebCrypto, so that a
 * service worker stays small.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { sealedNoticeBytes } from '../../relay-formats/notice-size.ts'

export interface NoticeContent {
  /** The pseudonym of the sender's device. */
  readonly device: string
  /** The sequence number. Each notice of a device has a higher number than its earlier notices. */
  readonly number: number
  readonly title: string
  readonly body: string
}

const format = 1
const nonceBytes = 12
const tagBytes = 16
/** All notices are padded to this size, so that the relay does not learn their lengths. */
const plainBytes = sealedNoticeBytes - 1 - nonceBytes - tagBytes
const textBytesMax = { title: 200, body: 750 } as const
const separator = '\0'

/**
 * Truncates the title and the body to the sizes that a notice holds, without splitting a code
 * point.
 */
export function fitted(title: string, body: string): Pick<NoticeContent, 'title' | 'body'> {
  const cut = (text: string, bytesMax: number): string => {
    const plain = text.replaceAll(separator, '')
    return plain.slice(0, new TextEncoder().encodeInto(plain, new Uint8Array(bytesMax)).read)
  }
  return { title: cut(title, textBytesMax.title), body: cut(body, textBytesMax.body) }
}

/**
 * Encrypts a notice. The result is base64url and not bytes, so that a developer can push it by hand
 * from a browser's developer tools, which take only text.
 */
export async function sealNotice(
  key: Uint8Array,
  content: NoticeContent,
  nonce: Uint8Array = crypto.getRandomValues(new Uint8Array(nonceBytes))
): Promise<string> {
  const { title, body } = fitted(content.title, content.body)
  const plain = new Uint8Array(plainBytes)
  new TextEncoder().encodeInto([content.device, content.number, title, body].join(separator), plain)
  const encrypted = await aesGcm('encrypt', key, nonce, plain)
  return toBase64Url(Uint8Array.of(format, ...nonce, ...encrypted))
}

/** Decrypts a notice. Resolves to `undefined` unless a holder of `key` has sealed `text`. */
export async function openNotice(
  key: Uint8Array,
  text: string
): Promise<NoticeContent | undefined> {
  const sealed = fromBase64Url(text)
  if (sealed?.[0] !== format || sealed.length !== sealedNoticeBytes) return undefined
  const [nonce, encrypted] = [sealed.subarray(1, 1 + nonceBytes), sealed.subarray(1 + nonceBytes)]
  const plain = await aesGcm('decrypt', key, nonce, encrypted).catch(() => undefined)
  const [device = '', digits, title = '', body = ''] = new TextDecoder()
    .decode(plain)
    .split(separator)
  // After a failed decryption the text is empty, so `number` is NaN.
  const number = Number(digits)
  return Number.isSafeInteger(number) ? { device, number, title, body } : undefined
}

async function aesGcm(
  use: 'encrypt' | 'decrypt',
  key: Uint8Array,
  nonce: Uint8Array,
  bytes: Uint8Array
): Promise<Uint8Array> {
  const { subtle } = crypto
  const imported = await subtle.importKey('raw', new Uint8Array(key), 'AES-GCM', false, [use])
  const algorithm = { name: 'AES-GCM', iv: new Uint8Array(nonce) }
  return new Uint8Array(await subtle[use](algorithm, imported, new Uint8Array(bytes)))
}
