package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

@SpringBootApplication
@RestController
public class Shop {
  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @GetMapping({"/health", "/up"})
  String health() {
    return "ok";
  }

  @GetMapping("/status/{code}")
  ResponseEntity<String> status(@PathVariable("code") int code) {
    if (code == 500) throw new IllegalStateException("no database");
    return ResponseEntity.status(code).body("done");
  }

  @GetMapping("/slow")
  String slow() throws InterruptedException {
    Thread.sleep(1200);
    return "done";
  }
}
