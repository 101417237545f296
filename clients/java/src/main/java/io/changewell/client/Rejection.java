package io.changewell.client;

/**
 * A state that the program has rejected.
 *
 * @param acceptedRevision the revision of the visible copy, or 0 if the state may belong to another history
 * @param cause the error of the validator
 */
record Rejection(Copy copy, long acceptedRevision, Throwable cause) {
    static String reasonOf(Throwable error) {
        String message = error.getMessage();
        return message == null || message.isEmpty() ? error.toString() : message;
    }

    String reason() {
        return reasonOf(cause);
    }

    ChangewellException problem() {
        String message = "The program rejects revision " + copy.revision + ": " + reason();
        return new ChangewellException("REJECTED", message, cause);
    }
}
