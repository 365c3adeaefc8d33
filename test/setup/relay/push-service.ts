/**
 * A push service on loopback, with the browser's end of each subscription. It checks VAPID by RFC 8292
 * and decrypts by RFC 8291 with `node:crypto`, so it shares no code with the relay.
 */
// oxlint-disable-next-line import/no-unassigned-import -- @peculiar/x509 needs this polyfill first.
import 'reflect-metadata'
import assert from 'node:assert/strict'
import {
  createDecipheriv,
  createECDH,
  createPublicKey,
  hkdfSync,
  KeyObject,
  randomBytes,
  verify,
  type ECDH
} from 'node:crypto'
import { once } from 'node:events'
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { SubjectAlternativeNameExtension, X509CertificateGenerator } from '@peculiar/x509'

export interface Push {
  readonly text: string
  readonly contact: string
  readonly headers: IncomingHttpHeaders
}

/** `'silence'` leaves the request unanswered. */
export type Reply = readonly [status: number, headers?: Record<string, string>] | 'silence'

export interface Endpoint {
  readonly endpoint: string
  readonly p256dh: string
  readonly auth: string
  readonly vapidPublicKey: string
  /** Each valid push, whatever the reply. */
  readonly pushes: Push[]
  /** For the next pushes. After these, the reply is 201. */
  readonly replies: Reply[]
  onPush?: (push: Push) => void
}

export interface PushService {
  /** For the option `services`. */
  readonly host: string
  /** In PEM. This process trusts it. */
  readonly certificate: string
  /** Why requests were refused. It should stay empty. */
  readonly faults: unknown[]
  subscribe(vapidPublicKey: string): Endpoint
  close(): void
}

/** One for all services, since OpenSSL tries only one of several certificates with the same name. */
let trusted: ReturnType<typeof selfSigned> | undefined

const bytesOf = (text: string): Buffer => Buffer.from(text, 'base64url')

export async function startPushService(): Promise<PushService> {
  const { key, cert } = await (trusted ??= selfSigned())
  const endpoints = new Map<string, { readonly endpoint: Endpoint; readonly keys: ECDH }>()
  const faults: unknown[] = []
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method, url = '', headers } = request
    const body = await buffer(request)
    const known = endpoints.get(url)
    assert(method === 'POST' && known !== undefined, `${method} ${url} is no push`)
    const { endpoint, keys } = known
    assert(headers['content-encoding'] === 'aes128gcm' && body.length <= 4096)
    assert.match(String(headers['ttl']), /^\d+$/)
    assert.match(String(headers['topic']), /^[\w-]{1,32}$/)
    const contact = checkVapid(headers.authorization ?? '', endpoint)
    const push = { text: decryptPush(body, keys, endpoint.auth), contact, headers }
    const reply = endpoint.replies.shift() ?? [201]
    endpoint.pushes.push(push)
    endpoint.onPush?.(push)
    if (reply !== 'silence') response.writeHead(...reply).end()
  }
  const server = createServer({ key, cert }, (request, response) => {
    serve(request, response).catch((fault: unknown) => {
      faults.push(fault)
      response.writeHead(400).end()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return {
    host,
    certificate: cert,
    faults,
    subscribe: vapidPublicKey => {
      const [path, keys] = [`/${randomBytes(16).toString('hex')}`, createECDH('prime256v1')]
      const endpoint = {
        endpoint: `https://${host}${path}`,
        p256dh: keys.generateKeys('base64url'),
        auth: randomBytes(16).toString('base64url'),
        vapidPublicKey,
        pushes: [],
        replies: []
      }
      endpoints.set(path, { endpoint, keys })
      return endpoint
    },
    close: () => server.close().closeAllConnections()
  }
}

export function decryptPush(body: Buffer, receiver: ECDH, auth: string): string {
  const salt = body.subarray(0, 16)
  const recordStart = 21 + body.readUint8(20)
  const [senderKey, record] = [body.subarray(21, recordStart), body.subarray(recordStart)]
  assert(record.length < body.readUint32BE(16), 'a push has one record')
  const hkdf = (secret: Buffer, withSalt: Buffer, info: Buffer | string, bytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', secret, withSalt, info, bytes))
  const info = Buffer.concat([Buffer.from('WebPush: info\0'), receiver.getPublicKey(), senderKey])
  const secret = hkdf(receiver.computeSecret(senderKey), bytesOf(auth), info, 32)
  const decipher = createDecipheriv(
    'aes-128-gcm',
    hkdf(secret, salt, 'Content-Encoding: aes128gcm\0', 16),
    hkdf(secret, salt, 'Content-Encoding: nonce\0', 12)
  ).setAuthTag(record.subarray(-16))
  const padded = Buffer.concat([decipher.update(record.subarray(0, -16)), decipher.final()])
  const end = padded.findLastIndex(byte => byte !== 0)
  assert.equal(padded[end], 2)
  return padded.subarray(0, end).toString()
}

/** Returns the token's contact. */
export function checkVapid(
  authorization: string,
  { endpoint, vapidPublicKey }: Pick<Endpoint, 'endpoint' | 'vapidPublicKey'>
): string {
  const [, head = '', claims = '', signature = '', named] =
    /^vapid t=([\w-]+)\.([\w-]+)\.([\w-]+), ?k=([\w-]+)$/.exec(authorization) ?? []
  assert.equal(named, vapidPublicKey)
  const [x, y] = [1, 33].map(at => bytesOf(vapidPublicKey).toString('base64url', at, at + 32))
  const key = createPublicKey({
    format: 'jwk',
    key: { kty: 'EC', crv: 'P-256', x: x ?? '', y: y ?? '' }
  })
  const signed = Buffer.from(`${head}.${claims}`)
  assert(verify('sha256', signed, { key, dsaEncoding: 'ieee-p1363' }, bytesOf(signature)))
  const [{ alg }, { aud, exp, sub }] = [head, claims].map(
    part => JSON.parse(bytesOf(part).toString()) as unknown
  ) as [{ alg: string }, { aud: string; exp: number; sub: string }]
  assert.deepEqual([alg, aud], ['ES256', new URL(endpoint).origin])
  const secondsLeft = exp - Date.now() / 1000
  assert(secondsLeft > 0 && secondsLeft <= 86_400, 'a token lasts at most a day')
  assert.match(sub, /^(mailto:|https:\/\/)./)
  return sub
}

async function selfSigned(): Promise<{ key: string; cert: string }> {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  // Node.js looks for an address, and workerd for a name.
  const names = (['ip', 'dns'] as const).map(type => ({ type, value: '127.0.0.1' }))
  const fields = {
    name: 'CN=push',
    notBefore: new Date(Date.now() - 86_400_000),
    keys,
    signingAlgorithm: algorithm,
    extensions: [new SubjectAlternativeNameExtension(names)]
  }
  // libp2p's WebRTC replaces the library's default crypto, and another test may have loaded that.
  const certificate = await X509CertificateGenerator.createSelfSigned(fields, crypto)
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' })
  const cert = certificate.toString('pem')
  setDefaultCACertificates([...getCACertificates(), cert])
  return { key, cert }
}
