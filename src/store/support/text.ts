/**
 * Text helpers: conversion to and from UTF-8, and descriptions of values and errors for messages.
 */
import { decodeUtf8, encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'

const encoder = new TextEncoder()

/** UTF-8 bytes of a well-formed text. */
export function utf8(text: string): Uint8Array {
  // `TextEncoder` allocates outside the heap, which takes longer than encoding a short text by
  // hand.
  return text.length <= 64 ? encodeUtf8(text) : ownBytes(encoder.encode(text))
}

/**
 * Returns the bytes as this realm's `Uint8Array`. jsdom replaces that global, but its `TextEncoder`
 * goes on making the original kind, which a record would not accept as a value.
 */
export function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes instanceof Uint8Array || !ArrayBuffer.isView(bytes) ? bytes : new Uint8Array(bytes)
}

/** Text of valid UTF-8, or `undefined`. */
export const textOf: (bytes: Uint8Array) => string | undefined = decodeUtf8

/** Number of UTF-8 bytes of a text, counted without encoding it. */
export function utf8Bytes(text: string): number {
  let bytes = text.length
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index)
    // Each half of a surrogate pair is one unit and stands for two of the pair's four bytes.
    if (unit >= 0x800 && (unit < 0xd800 || unit > 0xdfff)) bytes += 2
    else if (unit >= 0x80) bytes += 1
  }
  return bytes
}

/** Names the kind of a value without running any of its code. */
export function kindOf(value: unknown): string {
  if (value === null) return 'null'
  if (value === undefined) return 'undefined'
  if (typeof value === 'object') return isArray(value) ? 'an array' : 'an object'
  return typeof value === 'function' ? 'a function' : `a ${typeof value}`
}

/** The message of any thrown value. */
export function reasonOf(error: unknown): string {
  try {
    if (error instanceof Error) return error.message
    return typeof error === 'string' ? error : `${kindOf(error)} was thrown`
  } catch {
    return 'something unreadable was thrown'
  }
}

function isArray(value: object): boolean {
  try {
    return Array.isArray(value)
  } catch {
    // A revoked proxy.
    return false
  }
}

/**
 * Parses a URL, or returns `undefined` if the text is none. It avoids `URL.canParse`, which old
 * browsers lack, because invite links must be read correctly there too.
 */
export function urlOf(text: string): URL | undefined {
  try {
    return new URL(text)
  } catch {
    return undefined
  }
}
