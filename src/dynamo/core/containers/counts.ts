/** A count for each key. A key whose count is zero is not in the map. */
export class Counts<Key> extends Map<Key, number> {
  add(key: Key, change: number): void {
    const count = (this.get(key) ?? 0) + change
    if (count > 0) this.set(key, count)
    else this.delete(key)
  }
}
