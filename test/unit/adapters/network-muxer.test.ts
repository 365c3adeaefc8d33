/**
 * A connection that closes under its muxer must cause no uncaught exception, which would end a
 * Node.js process.
 */
import { StreamStateError, type Logger, type MessageStream } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { describe, expect, test } from 'vitest'
import { patchedYamux, trustMuxer } from '../../../src/adapters/libp2p/patches/muxer.ts'
import { strangerFramesMax, unreadFramesMax } from '../../../src/dynamo/core/limits.ts'

function silent(): void {}
const log: Logger = Object.assign(silent, {
  trace: silent,
  error: silent,
  enabled: false,
  newScope: () => log
})

/** A connection whose other end is gone while unread bytes remain. */
class DyingConnection {
  readonly log = log
  readonly direction = 'inbound'
  readonly listeners = new Map<string, (event: { readonly data?: Uint8Array }) => void>()
  isClosed = false
  isFull = false
  isAborted = false
  sent = 0

  addEventListener(name: string, listener: (event: { readonly data?: Uint8Array }) => void): void {
    this.listeners.set(name, listener)
  }

  readonly frames: number[][] = []

  send(data: Uint8Array | { subarray(): Uint8Array }): boolean {
    this.frames.push([...data.subarray()])
    if (this.isClosed) throw new StreamStateError('Cannot write to a stream that is closed')
    this.sent++
    return !this.isFull
  }

  abort(): void {
    this.isAborted = true
  }

  receive(data: Uint8Array): void {
    this.listeners.get('message')?.({ data })
  }
}

/** A yamux ping: version 0, type 2, flag SYN, stream 0, number 7. */
const ping = new Uint8Array([0, 2, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7])

function muxed(create: typeof patchedYamux, isAdmitted = true): DyingConnection {
  const connection = new DyingConnection()
  const muxer = create({ enableKeepAlive: false })().createStreamMuxer(
    connection as unknown as MessageStream
  )
  void muxer.createStream()
  if (isAdmitted) trustMuxer(muxer)
  connection.sent = 0
  connection.frames.length = 0
  return connection
}

describe('the muxer', () => {
  test('answers while the connection is open', () => {
    const connection = muxed(patchedYamux)
    connection.receive(ping)
    expect(connection.sent).toBe(1)
  })

  test('limits the frames of a stranger, and not those of an admitted peer', () => {
    const [stranger, admitted] = [muxed(patchedYamux, false), muxed(patchedYamux)]
    for (const connection of [stranger, admitted])
      for (let count = 0; count <= strangerFramesMax; count++) connection.receive(ping)
    expect([stranger.isAborted, admitted.isAborted]).toEqual([true, false])
  })

  test('ends a connection whose other end keeps pinging and reads nothing', () => {
    const connection = muxed(patchedYamux)
    for (const isFull of [false, true]) {
      connection.isFull = isFull
      for (let count = 0; count <= unreadFramesMax; count++) connection.receive(ping)
      expect(connection.isAborted).toBe(isFull)
    }
  })

  test('refills the window of a stream in large steps', () => {
    const connection = muxed(patchedYamux)
    const data = (flag: number, bytes: number): Uint8Array => {
      const frame = new Uint8Array(12 + bytes)
      frame.set([0, 0, 0, flag, 0, 0, 0, 1])
      new DataView(frame.buffer).setUint32(8, bytes)
      return frame
    }
    for (let part = 0; part < 20; part++) connection.receive(data(part === 0 ? 1 : 0, 10_000))
    const updates = connection.frames
      .filter(([, type]) => type === 1)
      .map(frame => new DataView(Uint8Array.from(frame).buffer).getUint32(8))
    expect(updates.length).toBeLessThan(6)
    expect(updates.every(bytes => bytes >= 10_000)).toBe(true)
    expect(updates.reduce((sum, bytes) => sum + bytes, 0)).toBeGreaterThan(200_000 - 64 * 1024)
  })

  test("reads on when a reply can no longer be sent, where libp2p's muxer drops what is unread", () => {
    const [sturdy, plain] = [muxed(patchedYamux), muxed(yamux)]
    for (const connection of [sturdy, plain]) connection.isClosed = true
    for (const connection of [sturdy, plain]) connection.receive(ping)
    expect([sturdy.isAborted, plain.isAborted]).toEqual([false, true])
  })
})
