/** A passkey in software: WebAuthn with an ES256 key, and without an attestation. */
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto'

const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest()
const hex = (digits: string) => Buffer.from(digits, 'hex')
const text = (bytes: Buffer) => bytes.toString('base64url')

export function authenticator(origin: string) {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const point = publicKey.export({ format: 'der', type: 'spki' }).subarray(-64)
  const id = randomBytes(16)
  let uses = 0
  const head = (flags: number) =>
    Buffer.concat([sha256(new URL(origin).hostname), Buffer.of(flags, 0, 0, 0, uses++)])
  const clientData = (type: string, challenge: string) =>
    Buffer.from(JSON.stringify({ type, challenge, origin }))
  const credential = {
    id: text(id),
    rawId: text(id),
    type: 'public-key' as const,
    clientExtensionResults: {}
  }
  return {
    create({ challenge }: { challenge: string }) {
      const coseKey = [
        hex('a5010203262001215820'),
        point.subarray(0, 32),
        hex('225820'),
        point.subarray(32)
      ]
      const data = Buffer.concat([head(0x45), Buffer.alloc(16), hex('0010'), id, ...coseKey])
      // In CBOR, { fmt: 'none', attStmt: {}, authData }
      const start = hex('a363666d74646e6f6e656761747453746d74a068617574684461746158')
      const attestationObject = text(Buffer.concat([start, Buffer.of(data.length), data]))
      const clientDataJSON = text(clientData('webauthn.create', challenge))
      return {
        ...credential,
        response: { attestationObject, clientDataJSON, transports: ['internal'] }
      }
    },
    get({ challenge }: { challenge: string }) {
      const [data, client] = [head(0x05), clientData('webauthn.get', challenge)]
      const signature = text(sign('sha256', Buffer.concat([data, sha256(client)]), privateKey))
      return {
        ...credential,
        response: { authenticatorData: text(data), clientDataJSON: text(client), signature }
      }
    }
  }
}
