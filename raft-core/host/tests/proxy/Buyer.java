import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Buys seats with 64 threads on one default HttpClient, until the file `closed` exists. It prints
 * each name with its reply. The arguments are the URL and a prefix for the names.
 */
public class Buyer {
    static final HttpClient CLIENT = HttpClient.newHttpClient();

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        // The threads then share this connection.
        buy(arguments[0], arguments[1]);
        for (int nth = 0; nth < 64; nth++) {
            String prefix = arguments[1] + "-" + nth + "-";
            new Thread(() -> {
                try {
                    for (int order = 0; !Files.exists(Path.of("closed")); order++) {
                        buy(arguments[0], prefix + order);
                    }
                } catch (Exception error) {
                    throw new IllegalStateException(error);
                }
            }).start();
        }
    }

    static void buy(String url, String name) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create(url + "/v1/commands"))
            .header("Authorization", "Bearer " + System.getenv("TOKEN"))
            .header("Content-Type", "application/json")
            .header("Idempotency-Key", name)
            .POST(HttpRequest.BodyPublishers.ofString("{\"Buy\":{\"name\":\"" + name + "\"}}"))
            .build();
        while (true) {
            HttpResponse<String> response = CLIENT.send(request, HttpResponse.BodyHandlers.ofString());
            switch (response.statusCode()) {
                case 200 -> {
                    System.out.println(name + " " + response.body().strip());
                    return;
                }
                case 429, 502, 503, 504 ->
                    Thread.sleep(1000 * response.headers().firstValueAsLong("Retry-After").orElse(1));
                default -> throw new IllegalStateException(response.body());
            }
        }
    }
}
