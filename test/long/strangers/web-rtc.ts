/**
 * Attacks over UDP: packets that ask for a connection over WebRTC, each in another name, and
 * nonsense.
 */
import { createHmac } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { randomBytes, type World } from './world.ts'

const [bindingRequest, magicCookie, userName, messageIntegrity, fingerprint] = [
  1, 0x2112a442, 6, 8, 0x8028
]

/**
 * A STUN binding request (RFC 8489), the first packet of libp2p's webrtc-direct. Its user name is
 * also its password.
 */
function stunRequest(name: string, transaction: Uint8Array): Uint8Array {
  const user = Buffer.from(`${name}:${name}`)
  const named = Buffer.concat([
    attribute(userName, user),
    Buffer.alloc((4 - (user.length % 4)) % 4)
  ])
  const head = (bytes: number): Buffer => {
    const out = Buffer.alloc(20)
    out.writeUInt16BE(bindingRequest, 0)
    out.writeUInt16BE(bytes, 2)
    out.writeUInt32BE(magicCookie, 4)
    out.set(transaction.subarray(0, 12), 8)
    return out
  }
  const digest = createHmac('sha1', name)
    .update(Buffer.concat([head(named.length + 24), named]))
    .digest()
  const signed = Buffer.concat([
    head(named.length + 32),
    named,
    attribute(messageIntegrity, digest)
  ])
  const sum = Buffer.alloc(4)
  sum.writeUInt32BE((crc32(signed) ^ 0x5354554e) >>> 0)
  return Buffer.concat([signed, attribute(fingerprint, sum)])
}

function attribute(type: number, value: Uint8Array): Uint8Array {
  const head = Buffer.alloc(4)
  head.writeUInt16BE(type, 0)
  head.writeUInt16BE(value.length, 2)
  return Buffer.concat([head, value])
}

async function knock(world: World): Promise<void> {
  const socket = createSocket('udp4')
  for (let packets = 0; packets < 300; packets++) {
    const bytes = randomBytes(world.random, 30 + world.random.below(30))
    const name = `libp2p+webrtc+v1/${Buffer.from(bytes).toString('hex').slice(0, 32)}`
    socket.send(
      world.random.below(10) === 0 ? bytes : stunRequest(name, bytes),
      world.webRtcPort,
      '127.0.0.1'
    )
    if (packets % 20 === 0) await sleep(10)
  }
  await sleep(1000)
  socket.close()
}

export const webRtcAttacks: Readonly<Record<string, (world: World) => Promise<void>>> = {
  'requests over WebRTC': knock
}
