/** Client for Changewell with a local replica of the data. */
module io.changewell.client {
    requires java.net.http;

    exports io.changewell.client;
}
