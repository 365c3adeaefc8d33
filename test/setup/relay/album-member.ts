/** A member who speaks to an album by bare requests. To a relay, random bytes and a photo are the same. */
import assert from 'node:assert/strict'
import { hash, randomBytes } from 'node:crypto'
import {
  encodeStatement,
  fileName,
  hashedChunkBytes,
  partAction
} from '../../../src/relay-formats/album.ts'
import type {
  Action,
  AlbumState,
  Statement,
  UploadState
} from '../../../src/relay-formats/album.ts'
import { MailboxWriter } from './mailbox-writer.ts'

export interface Photo {
  readonly name: string
  readonly bytes: Buffer
}

export function nameOf(bytes: Uint8Array): string {
  const hashes = Array.from({ length: Math.ceil(bytes.length / hashedChunkBytes) }, (_, index) =>
    hash(
      'sha256',
      bytes.subarray(index * hashedChunkBytes, (index + 1) * hashedChunkBytes),
      'buffer'
    )
  )
  return fileName(hash('sha256', Buffer.concat(hashes)), bytes.length)
}

export function newPhoto(size = 1000): Photo {
  const bytes = randomBytes(size)
  return { name: nameOf(bytes), bytes }
}

export class AlbumSigner extends MailboxWriter {
  /** It spells the signed text out, so that a change of the format fails the tests. */
  signed(action: Action, payload: Uint8Array): Buffer<ArrayBuffer> {
    const text = `dynamesh files 1\n${this.id}\n${action}\n${hash('sha256', payload)}`
    return Buffer.concat([payload, this.sign(Buffer.from(text))])
  }

  signedPart({ name, bytes }: Photo, offset: number, partBytes: number): Buffer<ArrayBuffer> {
    return this.signed(partAction(name, offset), bytes.subarray(offset, offset + partBytes))
  }

  signedStatement(fields: Partial<Statement>): Buffer<ArrayBuffer> {
    const statement = { version: '', wallMs: 0, needed: [], from: [], ...fields }
    return this.signed('statement', encodeStatement(statement))
  }
}

/** The status of an answer, with the fields of its JSON. */
export type Reply<Fields = object> = Partial<Fields> & { status: number; reason?: string }

export class AlbumMember extends AlbumSigner {
  relayUrl: string
  headers: Record<string, string>

  constructor(relayUrl: string, address?: string) {
    super()
    this.relayUrl = relayUrl
    this.headers = address ? { 'x-forwarded-for': address, 'cf-connecting-ip': address } : {}
  }

  /** Makes the mailbox, without which a relay takes no file. */
  async join(): Promise<this> {
    const request = { method: 'POST', body: Buffer.from(this.segment()), headers: this.headers }
    const response = await fetch(`${this.relayUrl}/mailboxes/${this.id}`, request)
    assert.equal(response.status, 201, await response.text())
    this.names = this.proposed
    return this
  }

  fetch(path = '', body?: Buffer<ArrayBuffer>): Promise<Response> {
    const request = { headers: this.headers, ...(body && { method: 'POST', body }) }
    return fetch(`${this.relayUrl}/mailboxes/${this.id}/files${path}`, request)
  }

  async ask<Fields>(path = '', body?: Buffer<ArrayBuffer>): Promise<Reply<Fields>> {
    const response = await this.fetch(path, body)
    return { status: response.status, ...((await response.json()) as Fields) }
  }

  state(): Promise<Reply<AlbumState>> {
    return this.ask()
  }

  async stored(): Promise<readonly string[] | undefined> {
    return (await this.ask<{ names: string[] }>('?names')).names
  }

  async needs(photos: readonly Photo[], fields: Partial<Statement> = {}): Promise<Reply> {
    const { version = '' } = await this.state()
    const needed = photos.map(({ name }) => name)
    return this.ask('', this.signedStatement({ version, needed, ...fields }))
  }

  part(photo: Photo, offset: number, partBytes: number): Promise<Reply<UploadState>> {
    return this.ask(`/${photo.name}?offset=${offset}`, this.signedPart(photo, offset, partBytes))
  }

  /** Goes on where the relay is. Resolves to the last answer. */
  async upload(photo: Photo, partBytes = hashedChunkBytes): Promise<Reply<UploadState>> {
    let reply = await this.ask<UploadState>(`/${photo.name}?upload`)
    while (reply.isStored === false) reply = await this.part(photo, reply.offset ?? 0, partBytes)
    return reply
  }

  /** True if the relay serves exactly these bytes, and false if it says that they are missing. */
  async reads({ name, bytes }: Photo, from = 0): Promise<boolean> {
    const response = await this.fetch(`/${name}?from=${from}`)
    const body = Buffer.from(await response.arrayBuffer())
    if (response.status === 404 && body.includes('"missing"')) return false
    assert(response.status === 200 && body.equals(bytes.subarray(from)), `${response.status}`)
    return true
  }
}
