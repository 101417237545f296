package example;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.changewell.client.LocalReplica;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest(properties = {"changewell.enabled=false", "checkout.timeout=2s"})
class OffTest {
    @Test
    void usesPlainValues(@Autowired Checkout checkout, @Autowired Shop shop, @Autowired LocalReplica local) {
        assertEquals(2, checkout.timeout().toSeconds());
        local.set("config", "shop.workers", "3");
        assertEquals(3, shop.getWorkers());
    }
}
