package io.changewell.client;

import java.util.AbstractMap.SimpleImmutableEntry;

/** The value of one key, with the object that a decoder made from it. */
final class Row {
    /** Returns the JSON text itself. */
    static final Decoder<String> TEXT = json -> json;

    final String text;
    final long revision;
    final long timestamp;
    /** The tenant that has the value. Null without inheritance. */
    final String from;
    /** Null for a permanent key. */
    final Expiry expiry;
    /**
     * The last decoder and its object. Written under a lock and read without one, which is safe because this class has
     * only final fields.
     */
    private SimpleImmutableEntry<Decoder<?>, Object> decoded;

    /** @param timestamp time of the write in milliseconds since 1970 */
    Row(String text, long revision, long timestamp) {
        this(text, revision, timestamp, null, null);
    }

    Row(String text, long revision, long timestamp, String from, Expiry expiry) {
        this.text = text;
        this.revision = revision;
        this.timestamp = timestamp;
        // Many rows have the same source.
        this.from = from == null ? null : from.intern();
        this.expiry = expiry;
    }

    /** Keeps only the object of the last decoder, because most collections are read with one decoder. */
    @SuppressWarnings("unchecked")
    <V> V decode(Decoder<V> decoder) {
        if (decoder == TEXT) return (V) text;
        SimpleImmutableEntry<Decoder<?>, Object> last = decoded;
        if (last != null && last.getKey() == decoder) return (V) last.getValue();
        synchronized (this) {
            last = decoded;
            if (last != null && last.getKey() == decoder) return (V) last.getValue();
            try {
                V value = decoder.decode(text);
                decoded = new SimpleImmutableEntry<>(decoder, value);
                return value;
            } catch (RuntimeException error) {
                throw error;
            } catch (Exception error) {
                throw new IllegalArgumentException("The decoder failed: " + error.getMessage(), error);
            }
        }
    }
}
