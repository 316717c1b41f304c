# Texts of `telegraph` in Spanish, in the format of Project Fluent.

## La primera página de la ayuda

error-no-command =
    falta un comando. Para empezar, ejecuta uno de estos:
      telegraph web          Crea una cuenta o inicia sesión, y chatea en el navegador
      telegraph web ENLACE   Únete con un enlace de invitación
      telegraph --help       Muestra ejemplos y todos los comandos
overview-examples =
    Ejemplos:
      telegraph web             Crea una cuenta o inicia sesión, y chatea en el navegador
      telegraph web ENLACE      Únete con un enlace de invitación
      telegraph chat            Chatea en la terminal
      telegraph send bob Hola   Envía un mensaje a bob
      telegraph help send       Explica un comando
overview-usage = Uso
overview-start = Comandos para empezar
overview-messages = Comandos para mensajes y archivos
overview-chats = Comandos para conversaciones
overview-contacts = Comandos para contactos
overview-account = Comandos para tu cuenta
overview-storage = Comandos para copias de seguridad y almacenamiento
overview-tools = Comandos para ajustes y scripts
overview-options = Opciones

## Values on the command line

not-a-date = no es una fecha como 2026-11-23 o 2026-11-23+09:00, ni hoy o ayer
since-utc = (ese día es en UTC y aquí empieza el { $when }; para el tuyo: --since { $date })
not-a-duration = no es una duración como 30s, 5min, 1h30m, 1d, 4w o 6months, ni off
not-a-timeout = no es un tiempo de 1 segundo a 1 hora, como 30 o 2min
not-a-message = no es el número de un mensaje, como lo muestra `read`, ni su id

## Stages of a message

not-accepted = { $who } aún no te ha aceptado
contact-gone = el servidor ya no conoce a { $who }: la cuenta se eliminó o la ha perdido. Los mensajes esperan aquí hasta que los canceles
held-blocked = has bloqueado a { $who }
held-key-changed = el servidor da otra llave para { $who }: un cambio de llave, una cuenta nueva con ese nombre, o un impostor. Mira `verify { $who }`
refused = el programa de { $who } lo rechaza
stage =
    { $stage ->
        [pending] pendiente
        [sent] enviado
        [delivered] entregado
        [read] leído
        [held] retenido
        [failed] fallido
        [cancelled] cancelado
        [unread] nuevo
       *[other] { $stage }
    }
standing =
    { $standing ->
        [known] conocido
        [stranger] desconocido
        [ignored] ignorado
        [blocked] bloqueado
        [you] tú
       *[other] { $standing }
    }

## Results of commands

marked = marcado como leído
revoked = sesión cerrada
logged-out = sesión cerrada; la cuenta y los mensajes siguen en este perfil
password-changed = contraseña cambiada; las demás sesiones se han cerrado
account-deleted =
    { $recoverable ->
        [true] cuenta eliminada. Durante 30 días, `telegraph recover NOMBRE` con el código de recuperación devuelve la cuenta, pero no los mensajes
        [false] cuenta eliminada para siempre
       *[other] cuenta eliminada
    }
done = hecho
conversation-deleted = la conversación con { $who } se ha eliminado en este dispositivo
trying = intentando contactar con { $who } ahora
accepted = { $who } puede escribirte
ignored = has ignorado a { $who }, que no lo sabrá; aparece en `telegraph requests --ignored`
blocked = has bloqueado a { $who }, que no recibe aviso; /unblock o `telegraph unblock` lo deshace
unblocked = has desbloqueado a { $who }
added = { $who } es ahora un contacto, con la llave del enlace
key-accepted = los mensajes para { $who } van a la llave que indica el servidor
named = nombre guardado; cada contacto lo recibe con tu próximo mensaje
timer-on = los mensajes desaparecen tras { $time }
timer-off = los mensajes ya no desaparecen
edited = #{ $number } editado; al otro lado, en cuanto ambos estén en línea
deleted-for-both = #{ $number } eliminado; al otro lado, en cuanto ambos estén en línea
deleted-here = #{ $number } eliminado en este dispositivo
cancelled = #{ $number } cancelado

## Lists and tables

no-peers = no hay nadie en línea
no-contacts = nadie todavía
no-requests = no hay solicitudes
no-conversations = aquí no hay conversaciones: `telegraph send NOMBRE TEXTO` inicia una, `telegraph requests` lista a los desconocidos
no-messages = no hay mensajes
enrolled =
    La cuenta { $username } está registrada y tiene una sesión abierta.

    Código de recuperación, que solo se muestra esta vez. Anótalo y guárdalo lejos de esta máquina:
not-reachable = sin dirección
this-session = esta
unnamed = sin nombre
period = { $since } hasta { $until }
request =
    { $who } ha dejado { $count } { $count ->
        [one] mensaje
       *[other] mensajes
    }. Para leer: read { $who }. Para decidir: accept, ignore o block { $who }
draft = borrador: { $text }
mark-notes = notas personales
mark-unread =
    { $count } { $count ->
        [one] nuevo
       *[other] nuevos
    }
mark-pending =
    { $count } { $count ->
        [one] pendiente
       *[other] pendientes
    }
mark-awaiting = aún no te ha aceptado
mark-pinned = fijada
mark-muted = silenciada
mark-archived = archivada
mark-display-name = se hace llamar { $name }
locked = no se muestra con el perfil cerrado
label-username = usuario
label-account = cuenta
label-device = dispositivo
label-cluster = clúster
no-cluster = ninguno todavía
label-session = sesión
label-address = dirección
not-online = sin conexión
label-problem = problema
label-pending = pendientes
label-managers = servidores
on = sí
off = no
mapping-searching = consultando al router
mapping-private = hay otro NAT delante del router, cuya dirección exterior { $ip } es privada: redirige un puerto en ambos routers, pide una dirección pública a tu proveedor o usa una VPN
mapping-failed = ha fallado: redirige un puerto a mano en tu router y usa --listen y --advertise
hidden = oculta
label-display-name = nombre visible
label-port-mapping = mapeo de puertos
label-receipts = avisos de lectura
label-typing = avisos de escritura
label-accept-all = aceptar a todos
label-unread = sin leer
label-requests = solicitudes
label-written = escrito
label-attempts = intentos
label-last-attempt = último intento
label-next-attempt = próximo intento
label-expires = desaparece
sent-pending = pendiente: guardado aquí, aún sin entregar. Saldrá en cuanto tú y { $to } coincidan en línea: durante `telegraph run` o con el próximo `telegraph send`. Para consultarlo: `telegraph status { $message_id }`
sent-unconfirmed = enviado a { $to }, que aún no lo ha confirmado
sent-delivered = entregado a { $to }
sent-read = leído por { $to }
session-none = sin sesión
session-live = abierta hasta { $until }
session-over = sin sesión: { $why }. Para abrir otra: `telegraph login`
session-unconfirmed = sin confirmar por el servidor

## Messages

note-file = archivo { $name }, { $size }
note-picture = imagen { $name }, { $width }×{ $height }, { $size }
note-request = solicitud de contacto
note-deleted = eliminado
note-unknown = enviado por un programa más reciente: actualiza telegraph para verlo
note-reply = respuesta a #{ $number }
note-reply-gone = respuesta a un mensaje que no está aquí
note-forwarded = reenviado
note-edited = editado
note-own-reaction = tú { $emoji }
gap = en este perfil falta lo que { $with } envió antes de esto; puede estar en otro dispositivo
empty-lines = ({ $many } líneas vacías)
more-older = (anteriores: --before { $number }, o --all)
more-new = (otros sin leer: { $next })
more-new-again = (otros sin leer: { $next }; repite el comando para verlos)

## Errors

error-name = nombre de usuario no válido: debe tener de 2 a 32 caracteres entre a-z, 0-9, '.', '_' y '-', y empezar y terminar con una letra o un dígito
error-no-account = aquí no hay cuenta: ejecuta primero `telegraph register NOMBRE` o `telegraph login NOMBRE`
error-message-id = id no válido: el id de un mensaje debe ser un UUID de la versión 7, como los que muestra `telegraph send`
error-link = no es un enlace de contacto ni de invitación completo: copia entero un solo enlace, desde "telegraph:", entre comillas
error-receipts-off = los avisos de lectura están desactivados en ambos sentidos: usa --wait delivered
error-other-conversation = el mensaje #{ $number } es de la conversación con { $with }: responde allí o usa --forward
error-session-id = no es un id de sesión (32 dígitos hexadecimales): mira `telegraph sessions`
error-profile-taken = este perfil es de { $who }: usa otro con --profile DIR
error-unconfirmed = el registro de { $who } no terminó: repite `telegraph register { $who }`
error-locked = el perfil está cerrado: hace falta su contraseña, así que desbloquéalo o inicia sesión
error-wrong-password = contraseña incorrecta para este perfil: revísala y vuelve a intentarlo
error-not-logged-in = no hay sesión: `telegraph login` abre una nueva
error-verification = la respuesta de un servidor no supera la verificación: avisa a quien administra el servidor (`--language en` muestra el detalle)
error-maybe-sent = puede que se envíe: `telegraph status { $id }` lo aclara, y el mismo `send` con --id { $id } lo envía una sola vez
error-key = no se puede usar la llave de la cuenta: recupérala con `telegraph login` en un perfil nuevo (`--language en` muestra el detalle)
error-output = no se puede escribir en la salida ({ $why }): comprueba que el terminal o la tubería siguen abiertos
error-stopped = el cliente se ha detenido antes de terminar la petición: inícialo otra vez y comprueba el resultado
error-no-trust = falta indicar en qué servidores confiar: usa --ca FILE o --ca-fingerprint HEX, como los mostró `telegraph-manager`
error-no-manager = falta indicar dónde está el servidor: usa --manager HOST:PORT, --dns NAME o --sweep RANGE
error-fingerprint = huella de CA no válida: debe ser un hash SHA-256 de 64 dígitos hexadecimales, con o sin dos puntos
error-authority = el archivo de --ca no contiene un certificado PEM utilizable: indica la CA del servidor
error-address = el valor de { $flag } no es válido: `telegraph --help` muestra su forma
error-in-use = otro proceso está usando el perfil { $path }: termina ese proceso (busca un `telegraph run`, `chat` o `web` en marcha) o usa otro --profile
error-file = no se puede acceder a { $path } ({ $source }): revisa la ruta y sus permisos
error-exposed = { $path } debe ser tuyo y estar cerrado a los demás (chmod 700)
error-profile-damaged = un archivo del perfil está dañado o es de un programa más reciente (`--language en` muestra el detalle)
error-no-terminal = no hay terminal donde pedir la contraseña: usa --password-file FILE o TELEGRAPH_PASSWORD_FILE
error-password-invalid = contraseña no válida: debe ser un texto de 1 a 1024 bytes, sin NUL; un archivo en UTF-16 necesita una marca de orden de bytes
error-password-short = la contraseña nueva es demasiado corta: elige una de al menos 8 bytes
error-password-control = una contraseña nueva no debe contener caracteres de control, como tabuladores o saltos de línea
error-password-mismatch = las dos contraseñas no coinciden: repite y escribe la misma dos veces
error-unavailable = ningún servidor puede atender ahora ({ $why }): si sigue así, revisa tu red y la dirección del servidor, y después avisa a quien lo administra
error-outcome-unknown = la respuesta se perdió: no se sabe si se hizo; compruébalo antes de repetir
error-untrusted = { $address } no demuestra ser un servidor de confianza: revisa --manager y --ca ({ $reason }). Si la CA ha cambiado, pide su archivo al operador y ejecuta `telegraph --ca FILE login`
error-wrong-cluster = el servidor es del clúster { $found }, pero este perfil es del { $expected }: revisa la dirección del servidor o usa otro --profile
error-not-found = no existe ese usuario o esa sesión: revisa cómo lo has escrito
error-name-taken = ese nombre ya está ocupado: elige otro
error-wrong-credentials = usuario o contraseña incorrectos
error-session-ended = la sesión ha terminado: abre otra con `telegraph login`
error-stale = la cuenta cambió entretanto desde otro lugar: vuelve a intentarlo
error-too-many = demasiados intentos: repite dentro de { $seconds } s
error-invitation-needed = hace falta una invitación, y esta falta, está usada, revocada o caducada: pide una nueva a quien administra el servidor
error-account-disabled = quien administra el servidor ha desactivado esta cuenta: pídele que la active
error-refused = el servidor lo rechaza ({ $detail })
error-malformed-reply = la respuesta del servidor no tiene sentido: si se repite, avisa a quien lo administra (`--language en` muestra el detalle)
error-unknown-user = aquí nadie se llama { $who }: revisa el nombre de usuario
error-id-taken = { $id } es el id de otro mensaje: envía este con un id nuevo
error-blocked = has bloqueado a { $who }: primero `telegraph unblock { $who }`
error-outbox-full = ya esperan { $waiting } mensajes y no caben más: cancela alguno o inténtalo más tarde
error-internal = error interno ({ $error })
error-listen = no se puede escuchar en { $address }: elige otra dirección con --listen ({ $source })
error-unknown-message = no existe ese mensaje: `telegraph read` muestra sus números
error-unknown-contact = aquí no se conoce a { $who }: `telegraph contacts` lista a las personas que conoces
error-ambiguous = { $who } puede ser más de una persona: indica el id completo de la cuenta
error-not-author = solo su autor puede cambiar un mensaje: puedes eliminarlo para ti
error-unchangeable = un mensaje eliminado, o uno que fija el temporizador, no se puede cambiar: envía uno nuevo
error-delivered = el mensaje ya se entregó: puedes eliminarlo para ambos
error-not-a-contact = no se envía nada a un desconocido ni a un usuario bloqueado: acéptalo primero
error-query = búsqueda no válida: debe tener al menos una palabra y como máximo 512 bytes
error-cursor-ahead = los eventos de este perfil terminan en el cursor { $last }: lee el historial y sigue desde ahí
error-not-a-request = { $who } es un contacto: siléncialo o bloquéalo
error-foreign-link = el enlace es de un servidor distinto del de este perfil: usa otro --profile
error-link-mismatch = el enlace trae para { $who } una llave distinta de la conocida: pregúntale por otro medio
error-empty = un mensaje necesita algo de texto: este está vacío, así que escribe algo
error-too-long = un mensaje debe tener como máximo 16384 bytes, y este tiene { $bytes }: acórtalo o envíalo como archivo
error-formatting = un mensaje debe tener como máximo 256 partes con formato: usa menos formato
error-label = un nombre o una reacción debe tener como máximo 64 bytes y ningún carácter de control: usa un texto más corto, en una sola línea
error-malformed-content = se rechaza el mensaje: el contenido está mal formado; revisa el nombre del archivo y los ids de mensaje a los que se refiere
error-store-in-use = otro programa está usando el almacén de mensajes: termínalo antes
error-store-foreign = el almacén de mensajes es de otra cuenta, de otro dispositivo o de otro clúster: usa el perfil que lo creó
error-store-version = el almacén de mensajes es de un programa más reciente: actualiza telegraph
error-store-log-missing = falta messages.redb.wal en el perfil. Devuélvelo a su sitio o créalo vacío para seguir sin los últimos cambios
error-store-damaged = el almacén de mensajes está dañado: restaura una copia del perfil
error-disk = no se puede leer o escribir el almacén de mensajes ({ $why }): revisa el disco y los permisos del perfil
error-disk-full = no queda espacio para el almacén de mensajes, que necesita al menos 16 MiB libres: libera espacio y vuelve a intentarlo

## Running a command

error-stdout = no se puede escribir en stdout: { $error }; revisa la tubería o el archivo que recibe la salida
error-request-too-long = la petición es demasiado grande: debe ocupar menos de 256 KiB
error-request = la petición no es válida para esta versión ({ $error }): `telegraph schema` describe las válidas
error-subscribers = demasiados programas siguen los eventos: cierra alguno
password = Contraseña
error-less-private = el Telegraph en marcha se inició sin alguno de tus ajustes de privacidad, como --hidden, --receipts off o --relay off, y lo ignoraría en este comando: reinicia Telegraph con ese ajuste
error-not-listening = otro proceso tiene el perfil y no responde: vuelve a intentarlo o termina ese proceso
error-no-response = el proceso que usa el perfil no ha respondido, pero puede haber ejecutado la petición: comprueba el resultado antes de repetir
password-rule = al menos { $count } caracteres
password-lines = { $path } tiene varias líneas, y se usan todas
password-spaces = el texto de { $path } empieza o termina con un espacio, que también se usa
password-again = Repítela
not-an-address = no es una dirección como 192.0.2.1:7000
not-one-machine = nadie puede conectarse a { $ip }: indica la dirección en la que los demás alcanzan esta máquina
error-config = no se puede leer { $path } ({ $why }): corrige el archivo o sus permisos
error-config-key = { $path }: { $key } no es un ajuste. Existen: { $names }
error-config-value = { $path }: { $key } no puede ser "{ $value }". Admite los valores de --{ $key }{ $why }
source =
    { $source ->
        [flag] opción
        [environment] entorno
        [file] archivo
        [profile] perfil
       *[default] por defecto
    }
error-conflict = { $flag } no se puede usar con { $other }: quita uno de los dos
error-no-events = no hay conexión con `telegraph run`: inícialo y continúa con --after y el último cursor
new-password = Contraseña nueva
logged-in = sesión abierta como { $name }
new-device = Los contactos y mensajes anteriores están en tu otro dispositivo, también los que le lleguen en los próximos segundos. Ejecuta allí `telegraph export ARCHIVO`, sin volver a iniciar sesión, y después aquí `telegraph import ARCHIVO`
deletion-word = eliminar
error-ca = no se puede leer --ca { $path } ({ $why }): revisa la ruta y sus permisos
error-stdin = no se puede leer la entrada: envía texto en UTF-8 o pasa el mensaje como argumento
error-needs-yes = para eliminar una cuenta sin terminal hace falta --yes
confirm-deletion = La cuenta, sus mensajes de aquí y su nombre se perderán para siempre. Escribe "eliminar":
error-not-deleted = la palabra de confirmación no coincide, así que no se ha eliminado nada; para eliminar, repite el comando y escribe la palabra indicada
error-command = no existe el comando { $name }: `help` los lista
error-argument = aquí no se espera { $flag }: mira --help
error-missing = falta { $flag }: mira --help
error-value = { $flag } no puede ser "{ $value }": mira --help
error-usage = argumentos no válidos: su número o su forma no corresponde a este comando. Ejecútalo con --help para ver cuáles admite

## Events

authority-added = un servidor ha indicado una autoridad de certificación (CA) nueva, en la que se confía desde ahora. Pregunta a quien administra el servidor si esta huella es suya: { $fingerprints }
few-compared = muy pocos servidores confirman quién es { $username } ({ $compared }, y el mínimo es { $wanted }), así que podría ser un impostor: comparad los números de seguridad antes de decir nada privado
session-replaced = { $why }. Los mensajes irán allí; este cliente queda sin conexión. Para llevarte tus mensajes, ejecuta aquí `telegraph export ARCHIVO`, que no necesita sesión, y allí `telegraph import ARCHIVO`. Lo pendiente sigue en este perfil hasta `telegraph login`
session-ended = { $why }. Los mensajes con tus contactos continúan; para abrir otra sesión: Ctrl-C y `telegraph login`
managers-away = ningún servidor te atiende. Por ahora, los demás te ven sin conexión y puede que no encuentres a nadie nuevo. Los mensajes con tus contactos continúan
managers-back = el servidor ha vuelto
managers-restored = El servidor se restauró desde una copia. Tus mensajes y contactos están a salvo. Si rechaza tu contraseña o tu código de recuperación, usa el que tenías antes.
not-announced = no se ha podido anunciar tu dirección, así que puede que los demás no te alcancen. Se volverá a intentar. Si sigue así, revisa el espacio libre de tu perfil y avisa a quien administra el servidor
event-unknown = suceso desconocido: { $event }
no-address = este equipo aún no tiene una dirección en la que otros puedan alcanzarte. Revisa la conexión de red
address-changed = desde ahora te alcanzan en { $address }
address-restored = te buscaban en { $abandoned }, donde no hay nadie: otro programa usó este perfil. Vuelven a alcanzarte en { $address }
second-program-newer = otro programa usa una copia de este perfil en { $address }. Los mensajes llegan allí, porque arrancó después. Cierra uno de los dos: otra máquina necesita su propio perfil, que se crea con `telegraph login`
second-program-older = otro programa usa una copia de este perfil en { $address }. Los mensajes llegan aquí. Cierra uno de los dos: otra máquina necesita su propio perfil, que se crea con `telegraph login`

## The prompt of `run`

prompt-none = (sin destinatario)
prompt = para { $who }
typed-no-utf8 = no enviado: lo que aparece como � llegó en bytes que no son UTF-8. La flecha arriba recupera la línea
typed-too-long = el texto es demasiado largo ({ $bytes } bytes): un mensaje debe tener como máximo { $limit }, así que divídelo
input-failed = ya no se puede leer lo que escribes ({ $error }): reinicia `telegraph run` para volver a escribir
input-full = no enviado: hay demasiadas líneas anteriores sin terminar. La flecha arriba lo recupera
line-too-long = es demasiado larga ({ $bytes } bytes); un mensaje debe tener como máximo { $limit }, así que divídela
line-cut = la terminal puede haberla cortado a los { $bytes } bytes; pasa los textos largos por una tubería a `telegraph send NOMBRE -`
line-no-utf8 = no es UTF-8; convierte la entrada a esa codificación
line-refused = la línea { $number } no se envía: { $refused }
typed-at = usa @NOMBRE TEXTO para enviar TEXTO a NOMBRE, o @@ para empezar un mensaje con @
typed-alone = no se ha hecho nada: /{ $name } debe ir solo en su línea
typed-about = /{ $name } debe ir seguido del número de un mensaje y un texto
typed-unknown = no existe el comando /{ $name }: /help los lista, // empieza un mensaje
typed-elsewhere = /{ $name } solo funciona en la línea de comandos: ejecuta `telegraph { $name }` en un terminal
progress = { $numbers } para { $to }: { $stage }
progress-pending = pendiente hasta que se alcance a { $to }
progress-sent = enviado a { $to }, que aún no lo ha confirmado
typed-help =
    TEXTO            va a quien hayas elegido, empiece por la palabra que empiece
    /to NOMBRE       elige a NOMBRE: ningún mensaje que llegue lo cambia
    @NOMBRE TEXTO    envía solo esto a NOMBRE
    /reply N TEXTO   responde al mensaje #N; también /edit N TEXTO, /react N EMOJI
    /delete N        lo elimina aquí; también /cancel N, /retry N, /status N
    /delete-conversation NOMBRE elimina aquí toda la conversación
    /read NOMBRE     muestra los últimos mensajes, también los de una solicitud
    /requests        quién espera; luego /accept, /ignore o /block NOMBRE
    /search PALABRAS busca mensajes
    /files          lista archivos; /files send NOMBRE RUTA, accept N, save N RUTA
    /verify NOMBRE  muestra el número de seguridad que compartís
    /peers           quién está en línea; también /contacts, /conversations
    /COMANDO --help  explica estos y otros de `telegraph`, como /timer
    /quit            cierra el programa, igual que Ctrl-C y Ctrl-D
    //TEXTO          un mensaje que empieza por /, como @@TEXTO por @
no-recipient = no hay destinatario, elígelo con /to NOMBRE
count-to = { $count } para { $who }
not-sent = no enviado
not-sent-to = no enviado a { $to }
chosen = para { $who }; /to sin nombre lo deshace
none-chosen = sin destinatario; elígelo con /to NOMBRE
maybe-sent = no se sabe si { $text } se enviará a { $to }: el disco tarda demasiado. Compruébalo con `telegraph read { $to }`
ending = Telegraph se está cerrando
more-unsent = otras líneas sin enviar: { $more }
still-pending = aún sin entregar: { $waiting }. Saldrá cuando vuelvas a estar en línea: `telegraph run`
more-lines = y { $more } más, que muestra el mismo comando de `telegraph`
new-request = ({ $who }, a quien no conoces, te ha escrito: /read { $who } lo muestra; luego /accept { $who }, /ignore { $who } o /block { $who })
new-requests = (te han escrito { $count } desconocidos: /requests los lista)
store-waiting = { $why }. Mientras tanto no se recibe nada
store-well = se vuelven a recibir mensajes
long-message = (líneas restantes: { $more }; `telegraph read { $with }` las muestra)
hint-reply = (/to { $name } elige a { $name }; luego escribe)
prompt-ended = Intro vuelve al intérprete de comandos
online = { $username } está en línea en { $address }. /help explica qué escribir.
online-hidden = { $username } está en modo oculto: solo puede responder quien reciba un mensaje tuyo o un /connect. Para que valga en todos los comandos: hidden = true en config.toml. /help explica qué escribir.
no-socket = no se puede abrir el socket de control, así que los demás comandos no pueden comunicarse con este ({ $error }): para usarlos, termina antes este
ended-by-command = otro comando ha cerrado la sesión
ending-because = Telegraph se está cerrando: { $why }
ended = no enviado: Telegraph se ha detenido
input-ended = la entrada terminó; el programa sigue en línea. Ctrl-C lo cierra
contact-held = el servidor da otra llave para { $username }. Un dispositivo o una contraseña nuevos no causan eso: es un cambio de llave, una cuenta nueva con ese nombre, o un impostor. No se envía nada a { $username } hasta que comparéis los números (/verify { $username }) o asumas el riesgo (/accept-key { $username })
profile-outdated = { $with } dice tener mensajes tuyos más recientes que este perfil, como tras restaurar una copia o usar un duplicado. Aquí falta lo enviado desde entonces

## Help

help-NAME = NOMBRE
help-SYNOPSIS = SINOPSIS
help-DESCRIPTION = DESCRIPCIÓN
help-usage = Uso
help-commands = Comandos
help-arguments = Argumentos
help-options = Opciones
help-everywhere = En todos los comandos
help-default = por defecto
help-telegraph = Envía mensajes directamente a otros usuarios, a quienes encuentra mediante un servidor
help-help = Muestra esta ayuda, o la de un comando
help--help = Muestra la ayuda
help--version = Muestra la versión
help--profile = Directorio del perfil [por defecto: ~/.telegraph]
help--manager = Dirección de un servidor; el puerto es 8000 si no se indica. Se puede repetir
help--ca = Archivo PEM de la autoridad de certificación (CA) que firma los certificados del servidor
help--ca-fingerprint = SHA-256 del certificado de esa autoridad, si no se tiene el archivo
help--dns = Nombre DNS que lleva a todos los servidores; el puerto es 8000 si no se indica
help--sweep = Rango IPv4 donde buscar servidores por UDP como último recurso: 10.0.0.0/24 o PRIMERA-ÚLTIMA, con puerto opcional
help--password-file = Lee la contraseña de un archivo en vez de pedirla
help--json = Escribe JSON en la salida: un objeto, o con `run` uno por línea
help--timeout = Espera al servidor y, con `send`, al destinatario: segundos, o un tiempo como 2min
help--log = Filtro del registro en stderr, como `warn`, `debug` o `telegraph_client=trace`
help--language = Idioma de los textos en lugar del del sistema: en o es. El registro y --json siguen en inglés
help--hidden = Apareces sin conexión y no anuncias dirección. Solo puede responder quien reciba algo tuyo
help--receipts = Envía avisos de lectura y muestra los de los demás
help--typing = Muestra a tus contactos que escribes en `web` o `chat`, y a ti que ellos escriben
help--strangers = Trato a los desconocidos: greet guarda sus tres primeros mensajes como solicitud, refuse no guarda nada
help--username = Nombre de usuario
help--whom = Nombre de usuario, o al menos los ocho primeros dígitos del id de la cuenta
help--message = Número o id del mensaje
help--markdown = Convierte **negrita**, *cursiva*, ~~tachado~~ y `código`
help--before = Muestra mensajes anteriores: los más recientes por debajo de este número
help--since = Empieza en este día: hoy, ayer, 2026-11-23+09:00 o 2026-11-23, que es en UTC (en `chat`: local)
help--limit = Número máximo de mensajes, hasta 1000
help--peek = Deja los mensajes sin leer
help--listen = Dirección donde escuchar a otros clientes. El puerto 0 elige uno libre
help--advertise = Dirección que se anuncia, si no es la que ve esta máquina
help--port-mapping = Pide al router que redirija un puerto, por PCP, NAT-PMP o UPnP. `status` muestra el resultado
help--accept-all = Acepta a todo usuario registrado que escriba. Para bots
help-register = Crea una cuenta y abre sesión. Muestra el código de recuperación, una sola vez
help-register--invitation = Enlace de invitación, o código de quien administra el servidor, donde haga falta
help-register--username = De 2 a 32 caracteres entre a-z 0-9 . _ -
help-login = Abre una sesión; en un perfil nuevo, también recupera la llave de la cuenta
help-login--username = Nombre de la cuenta; opcional si el perfil ya tiene una
help-login--invitation = Encuentra el servidor con cualquier enlace de invitación, aunque ya se haya usado
help-run = Permanece en línea: muestra los mensajes que llegan, envía los que escribes y entrega los pendientes
help-send = Envía un mensaje. Si va a tu propio nombre, es una nota
help-send--text = Texto del mensaje. Varias palabras se unen; `-` lo lee de la entrada. Tras `--`, una palabra puede empezar por guion
help-send--reply = Responde al mensaje con este número o id
help-send--forward = Envía el texto del mensaje con este número o id, sin nombrar a su autor
help-send--request = Envía una solicitud de contacto, que no necesita texto
help-send--wait = Estado que debe alcanzar el mensaje: pending (guardado aquí), sent (enviado), delivered (entregado) o read (leído)
help-send--id = Id del mensaje, un UUID de la versión 7. Repetir `send` con el mismo id lo envía una sola vez
help-read = Muestra mensajes y marca como leídos los recibidos. Empieza por el primero sin leer, o muestra los últimos
help-read--username = Nombre de usuario; por defecto, todos los contactos. Una solicitud solo se muestra si nombras a su remitente
help-read--after = Muestra mensajes posteriores: los más antiguos por encima de este número
help-read--by-time = Pone los mensajes importados donde ocurrieron, también con --before, --after o --json, que si no van por número
help-read--around = Muestra los mensajes que rodean al de este número
help-read--all = Muestra todos los mensajes desde el primero; con --json, en objetos de hasta --limit mensajes
help-search = Busca mensajes, primero los más recientes. No distingue mayúsculas ni tildes
help-search--words = Palabras que debe contener el mensaje. 'vaca*' es un prefijo, 'nos vemos' una frase
help-search--with = Busca solo en la conversación con este usuario
help-conversations = Lista las conversaciones con su último mensaje, primero las fijadas
help-conversations--archived = Lista las archivadas
help-conversation = Pone un apodo o un borrador a una conversación, o la silencia, archiva o fija
help-conversation--nickname = Nombre que solo ves tú; vacío para quitarlo
help-conversation--draft = Texto para enviar más tarde; vacío para quitarlo
help-conversation--mute = No muestra los mensajes nuevos en `run`. Quedan sin leer
help-conversation--archive = Quita la conversación de la lista hasta su próximo mensaje, o del todo si está silenciada
help-conversation--pin = Pone la conversación al principio de la lista
help-timer = Hace desaparecer los próximos mensajes de una conversación, en ambos lados
help-timer--seconds = Vida de un mensaje, como 30s, 5m, 8h, 1d o 4w, u off
help-edit = Cambia el texto de un mensaje tuyo, pendiente o entregado
help-edit--text = Texto nuevo, como un solo argumento
help-react = Reacciona a un mensaje
help-react--emoji = Un emoji, un código como :+1: o un texto corto. Sin él, se quita la reacción anterior. En JSON no se traducen los códigos
help-delete = Elimina un mensaje en este dispositivo. Si está pendiente, ya no se envía
help-delete--for-both = Elimina un mensaje tuyo también para su destinatario
help-cancel = Retira un mensaje que aún no se ha entregado
help-retry = Intenta entregar ahora un mensaje pendiente o fallido
help-connect = Intenta entregar ahora todo lo pendiente para un usuario. En modo oculto, también recibe de él
help-status = Muestra el estado de este cliente, o el de un mensaje con sus horas e intentos
help-requests = Lista los desconocidos que esperan tu decisión. `read NOMBRE` muestra lo que escribió uno
help-requests--ignored = Lista los ignorados
help-accept = Permite que un usuario te escriba, igual que si le respondes
help-ignore = Aparta una solicitud, sin avisar a su remitente
help-block = Deja de aceptar mensajes de un usuario, sin avisarle. Sin nombre, lista los bloqueados
help-unblock = Vuelve a aceptar mensajes de un usuario bloqueado
help-accept-key--account = Acepta solo la llave de esta cuenta: `new_account_id` en `contacts --json`
help-accept-key = Envía a la llave nueva que el servidor indica para un usuario. Puede haberla cambiado, o ser de una cuenta nueva o de un impostor: pregúntale antes por otro medio
help-contacts = Lista tus contactos, los desconocidos que escribieron y los bloqueados
help-link = Muestra tu enlace de contacto y su código QR
help-add = Añade el contacto de un enlace. Se confía en su llave y no en la respuesta del servidor
help-add--link = Enlace de contacto o de invitación, entre comillas
help-name = Fija el nombre que tus contactos ven junto a tu nombre de usuario
help-name--display_name = Nombre visible, como un solo argumento; vacío para quitarlo
help-peers = Lista los usuarios que están en línea
help-whoami = Muestra la cuenta, la sesión y la conexión del perfil
help-logout = Cierra la sesión. La cuenta y los mensajes siguen en el perfil
help-passwd = Cambia la contraseña, cierra las demás sesiones y deja fuera a tus otros dispositivos. Si otro dispositivo puede tener tu llave, recibes una nueva: eso requiere el código de recuperación, y muestra un código nuevo una sola vez
help-passwd--code-file = Lee el código de recuperación de un archivo, si una llave nueva lo requiere
help-passwd--new-password-file = Lee la contraseña nueva de un archivo
help-delete-account = Elimina la cuenta y sus mensajes de aquí; el nombre sigue ocupado. Durante 30 días `recover` devuelve la cuenta, salvo con --final o con un servidor sin actualizar
help-delete-account--yes = No pide confirmación
help-sessions = Lista las sesiones, o cierra una
help-revoke = Cierra una sesión por su id
help-revoke--id = Id de la sesión, como aparece en la lista
help-events = Escribe los eventos de un `telegraph run` en marcha como líneas de JSON. No marca nada como leído
help-events--after = Continúa tras este cursor, en vez de empezar ahora
help-config = Muestra los ajustes. Vienen de opciones, de variables o de config.toml en el perfil, por este orden
help-print = Escribe cada ajuste y su origen, en el formato de config.toml
help-completions = Escribe el autocompletado para un intérprete de comandos
help-completions--shell = Intérprete: bash, elvish, fish, powershell o zsh
help-man = Escribe la página del manual: `telegraph man | man -l -`
help-schema = Escribe el JSON Schema de las líneas del socket del perfil
help-rest-body = Escribe el cuerpo JSON de una llamada a la API REST del servidor, para curl
help-rest-body-login = Para POST /login. Contiene un secreto que abre sesiones de tu cuenta
help-rest-body-login--address = Dirección que se anuncia al iniciar la sesión
help-rest-body-reconnect = Para PUT /users/reconnect/IP/USUARIO
help-rest-body-reconnect--address = Dirección que se anuncia
help-exit-codes =
    Códigos de salida:
       0  hecho
       1  error
       2  uso o ajustes incorrectos
       4  no encontrado: el perfil no tiene cuenta, o no hay nadie ni nada con ese nombre
       5  conflicto: el nombre está ocupado, el perfil está en uso o es ajeno, o ya es tarde
       6  contraseña incorrecta, sin sesión, o algo que no es de confianza
      69  ningún servidor disponible
      75  sin terminar: un mensaje está guardado y sigue pendiente, o puede estarlo; mira `status`
      77  sin aceptar: el mensaje es una solicitud y no avanza hasta que su destinatario te acepte

## Hints

error-switch = esta opción lleva su valor tras un signo igual: escribe { $flag }={ $value }
error-own-account = esa es tu propia cuenta: indica otro usuario
error-lookup = el servidor no puede decir ahora quién es: revisa la red y vuelve a intentarlo
more-newer = (posteriores: --after { $number })
more-hits = (anteriores: --before { $number })
unmuted = ({ $count } sin leer: /read { $who })
typed-read = /read debe llevar como máximo un nombre y ninguna opción; para las opciones, mira `telegraph read --help`
error-value-because = { $flag } no puede ser "{ $value }" ({ $why })
error-key-replaced = el mensaje es de una llave anterior: puedes eliminarlo para ti
no-name-yet = el servidor aún no ha identificado a su remitente

## Files, trust and archives
help-verify = Muestra el número de seguridad que compartes con un usuario, o lo marca como verificado. Comparadlo en persona o por teléfono: si coincide, no hay nadie en medio
help-files = Envía, acepta y guarda archivos de hasta 4 GiB. Solo, los lista. Un archivo viaja cuando se ha aceptado y ambos estáis en línea
help-retention = Muestra o fija cuánto tiempo guarda este dispositivo mensajes y archivos. Lo más antiguo se borra de inmediato; lo no leído o no entregado se conserva
help-retention--messages = Edad a la que se borran los mensajes, como 30d o 52w, u off
help-retention--files = Lo mismo para los archivos. Sus mensajes se conservan
help-compact = Devuelve el espacio sin usar y sobrescribe los restos de lo borrado. Un SSD, una instantánea o una copia pueden conservarlos, cifrados
help-seen = Muestra si un usuario está en línea, o cuándo lo estuvo por última vez
help-devices = Lista los dispositivos que han iniciado sesión en tu cuenta
help-verify--confirm = Marca al usuario como verificado: ya has comparado los números
help-verify--number = Lo marca si estos dígitos de su pantalla o de su código QR, entre comillas, coinciden con los tuyos. También acepta una llave nueva
help-verify--clear = Quita la marca
help-files-list = Lista los 40 archivos más recientes con su número y estado
help-files-send = Copia un archivo al perfil y lo ofrece. Luego quédate en línea: `run` o `files wait`
help-files-accept = Acepta un archivo o termina tu pausa, y muestra el avance. Continúa donde se quedó
help--background = Termina enseguida y deja la transferencia a `telegraph run`
help-files-pause = Pausa una transferencia en cualquier sentido, hasta `files resume`
help-files-wait = Sigue en línea y muestra el avance hasta que termine una transferencia, sin límite de tiempo
help-files-save = Escribe un archivo completo sin cifrar. No sobrescribe, abre ni ejecuta nada
help-files-save--path = Archivo nuevo, o una carpeta en la que el archivo recibe su propio nombre
help-files-show = Dibuja una imagen en el terminal: PNG, JPEG, GIF o WebP
help-files-remove = Rechaza o retira un archivo y lo borra del perfil. Su mensaje se conserva
help-files-send--path = Archivo que se envía, tal cual: también el lugar y la hora que contenga una foto
help--caption = Texto que lo acompaña
help-files-send--id = Id del mensaje, un UUID de versión 7. Repetirlo con el mismo id ofrece el archivo una sola vez
error-exists = { $path } ya existe y no se sobrescribe: elige otro nombre
error-not-ordinary =
    { $folder ->
        [true] { $path } no es un archivo normal sino una carpeta: para enviarla, empaquétala antes, por ejemplo con tar
       *[false] { $path } no es un archivo normal: guarda antes su contenido en uno
    }
error-relative = la petición tiene una ruta relativa: debe ser absoluta
error-not-a-picture = no es una imagen PNG, JPEG, GIF o WebP, o es demasiado grande para dibujarla: usa `files save`
error-wrong-passphrase = frase de paso incorrecta: escribe la que se eligió para este archivo
error-not-an-archive = no es una exportación cifrada ni una copia de esta versión, o está dañada o incompleta: prueba otra copia o actualiza Telegraph
error-not-an-emoji = { $text } no es un emoji: reacciona con uno como 👍, o con un código como :+1:
error-other-archive = este archivo es para `telegraph { $command }`: usa ese comando
error-other-account = la exportación pertenece a otra cuenta, llamada { $who }: impórtala en el perfil de esa cuenta
error-wrong-code = nombre o código de recuperación incorrectos: cada código sirve una sola vez, así que revisa el nombre y usa tu código más reciente
error-number-needed = { $who } tiene una llave nueva, quizá no la que viste: `telegraph verify { $who }` la muestra y acepta sus dígitos con --number '…'
error-short-retention = el plazo para conservar los mensajes es demasiado corto: debe ser de al menos 1d (m son minutos; medio año es 26w)
error-short-code = ningún emoji tiene el código { $text }: prueba :+1:, :heart: o :smile:
error-recovery-code = no es un código de recuperación, o tiene una errata: son ocho grupos de cuatro letras y dígitos
error-cursor-expired = los eventos hasta el cursor { $first } ya no se conservan: lee el historial y sigue desde ahora
error-numbers-differ = los números no coinciden: revisa los 60 dígitos y, si están bien escritos, no envíes nada secreto a { $who }
error-no-file = ese mensaje no tiene archivo: `telegraph files` lista los mensajes con archivos
error-not-stored = el archivo no está completo en este dispositivo: `telegraph files` muestra su estado
error-not-active = ese archivo no se está transfiriendo: `telegraph files` muestra su estado
error-file-of-stranger = solo se reciben archivos de contactos: acepta antes al remitente, o su llave nueva
error-file-too-large = demasiado grande para enviarlo: un archivo debe tener como máximo 4 GiB, así que divídelo
error-no-space = no hay espacio para el archivo: libera { $mib } MiB más
error-file-changed = el archivo ha cambiado mientras se leía: envíalo otra vez cuando esté completo
error-file-io = no se puede leer o escribir el archivo o su copia en la carpeta de tu perfil ({ $why }): revisa los permisos y el espacio libre de ambos
language-tag = es
export-title = Conversaciones de { $who }
restored =
    El perfil de { $who } se ha restaurado al estado de { $when }.
    Ahora ejecuta `telegraph login`, o `telegraph recover` si no tienes la contraseña. Eso desconecta el dispositivo anterior.
    No contiene los mensajes, bloqueos ni borrados posteriores. Lo que entonces esperaba se envía, salvo que ya haya llegado.
    El plazo de conservación queda desactivado, para que no borre nada de esto.
imported-unsent = no estaba entregado al exportarlo; `retry` lo envía
transfer-state =
    { $state ->
       *[offered] aún sin aceptar
        [waiting] { $percent } %, esperando a { $who }
        [transferring] { $percent } %
        [disk-full] { $percent } %, el disco está lleno; seguirá cuando haya espacio
        [disk-error] { $percent } %, el disco falla; se volverá a intentar
        [paused] { $percent } %, en pausa
        [paused-by-peer] { $percent } %, pausado por { $who }
        [held] { $percent } %, detenido: { $who } tiene un bloqueo u otra llave
        [complete] completo
        [removed] quitado de este dispositivo
        [declined] rechazado por { $who }
        [withdrawn] { $who } ya no lo conserva
        [corrupt] fallido: no es el archivo ofrecido; hay que enviarlo de nuevo
    }
exported = { $path } está escrito, cifrado. Mensajes: { $messages }, archivos: { $files }
exported-plain = { $path } está escrito, SIN cifrar y sin archivos. Mensajes: { $messages }
exported-without = Mensajes temporales omitidos: { $disappearing }
exported-unreadable = El archivo de #{ $number } no se puede leer y se ha omitido
imported = Importado. Mensajes nuevos: { $messages }, archivos nuevos: { $files }
imported-changed = Mensajes que recibieron una edición, eliminación, reacción o marca de lectura: { $count }
imported-kept = Mensajes que difieren de la exportación y quedan como están aquí: { $count }
imported-other-key = { $who } tiene aquí otra llave que en la exportación. Antes de escribirle: `telegraph verify { $who }`
note-former-key = con una llave anterior
note-repeated = quizá ya mostrado
mark-verified = llave verificada
mark-key-changed = LLAVE CAMBIADA, mira `verify`
offer = oferta
offer-stay = El archivo viaja cuando { $to } lo acepte y ambos estéis en línea: `telegraph run`, o `telegraph files wait { $file }`
more-files = anteriores: `files list --before { $number }`
no-files = no hay archivos. Las ofertas llegan mientras `telegraph run` está en línea; `telegraph files send NOMBRE RUTA` hace una
no-limit = sin límite
retention =
    los mensajes se guardan: { $messages }
    los archivos se guardan: { $files }, y no más que sus mensajes
recovered =
    La contraseña nueva ya vale, las demás sesiones han terminado y el código anterior está gastado.
    { $key }

    Código de recuperación nuevo, que solo se muestra esta vez. Anótalo y guárdalo lejos de esta máquina:
this-device = este
other-device = sin sesión
verify-changed =
    El servidor da una LLAVE NUEVA para { $who }: un cambio de llave, una cuenta nueva con ese nombre, o un impostor. Mientras tanto no se envía nada.
    Pide a { $who } sus dígitos en persona o por teléfono e introdúcelos: `verify { $who } --number "…"`.
    `accept-key { $who }` sigue sin esa comprobación.
verified = la llave de { $who } está verificada
verify-advice =
    La llave de { $who } no está verificada. Compara todos los dígitos, o todos los emojis, con los que { $who } ve para ti,
    en persona o por teléfono. Si coinciden: `verify { $who } --confirm`
saved = guardado como { $path }
backed-up = { $path } está escrito. Para restaurarlo hacen falta su frase de paso y luego tu contraseña o el código de recuperación
compacted = los mensajes ocupaban { $before } y ahora ocupan { $after }. Los restos de los borrados se han sobrescrito, hasta donde el disco lo permite
unverified = la llave de { $who } no está verificada
seen-now = { $who } está en línea
seen-at = { $who } no está en línea; última vez: { $when }
seen-never = nunca se ha visto a { $who } en línea
others-revoked = las demás sesiones han terminado
transfer-later = No se ha perdido nada. Puede seguir mientras estés en línea: `telegraph run`, o `telegraph files wait NÚMERO`
help-revoke-others = Cierra todas las sesiones menos esta
help--notify = Hace que el terminal suene (sound) o muestre además una notificación con el nombre del remitente (desktop) cuando llega un mensaje
notification = Telegraph: mensaje de { $who }
help-recover = Sustituye una contraseña olvidada o robada con el código de recuperación, y muestra un código nuevo una sola vez. Si otro dispositivo puede tener tu llave, recibes una nueva. Las demás sesiones terminan; los mensajes y los contactos del perfil se conservan, y un perfil nuevo no tiene ninguno. Si se interrumpe, repítelo en el mismo perfil
help-export = Escribe tu historial en un archivo: cifrado, o como JSON Lines o HTML. No incluye solicitudes, borradores, mensajes temporales ni la llave de la cuenta. No necesita sesión
help-export--format = age (cifrado, con contactos y archivos), jsonl o html (sin cifrar). Si no se indica, el de un nombre que acabe en .jsonl o .html, y si no, age
help-import = Añade los contactos, mensajes y archivos de una exportación cifrada tuya que falten aquí. Quedan donde ocurrieron; los que ya están reciben los cambios posteriores
help-backup = Escribe todo el perfil en un archivo cifrado, para `restore`. Funciona junto a `run`
help-restore = Convierte una copia en un perfil nuevo, en esta u otra máquina. Luego ejecuta `login`
help--code-file = Lee el código de recuperación de un archivo en vez de pedirlo
help-recover--new-password-file = Lee la contraseña nueva de un archivo
help--file = Archivo que `export` escribe para `import`, o `backup` para `restore`. Nunca se sobrescribe
help--passphrase-file = Lee la frase de paso de un archivo en vez de pedirla. La eliges al escribir la exportación o la copia, y nada puede sustituirla
recovery-code = Código de recuperación
passphrase = Frase de paso del archivo
new-passphrase = Elige una frase de paso para el archivo
error-no-prompt = no hay terminal donde pedir el secreto: usa { $flag } ARCHIVO
start-waiting = el disco está lleno: esto arrancará cuando haya espacio ({ $why })
imported-retention = Tu plazo (`retention`) volverá a borrar los más antiguos: guarda la exportación
task-cut-off = se ha interrumpido una orden que copia o borra: mira `telegraph files` y repítela
task-finishing = antes se termina una orden; Ctrl-C la interrumpe
error-plain-format = jsonl y html no se cifran: quita la frase de paso o usa --format age
error-restoring = se interrumpió una restauración en este perfil: repite `telegraph restore`
recover-again = Puede que el código ya se haya sustituido. Repite el mismo comando en este perfil, con el mismo código, para ver el nuevo
recover-login = La cuenta está recuperada. Termina con `telegraph login` y la contraseña nueva
error-recover-authority = No ha cambiado nada: el servidor de { $address } tiene otra autoridad de certificación (CA) que la que indica este comando. Puede que quien lo administra la haya sustituido. Pídele la huella nueva y repite el comando con ella en --ca-fingerprint.
offer-undelivered = la oferta no ha llegado a { $who }

## The page and the screen

ui-online = en línea
ui-offline = sin conexión
ui-unknown = estado desconocido
ui-outage = El servidor no está disponible: responden { $answering } de { $voters } nodos. Los demás te ven sin conexión. Puedes seguir hablando con los contactos que estén en línea, pero no encontrar a nadie nuevo.
ui-peer-offline = { $who } está sin conexión. Para la entrega, ambos deben estar en línea.
ui-peer-unreachable = No se puede conectar con { $who } desde aquí.
ui-waiting = { $count } { $count ->
        [one] mensaje
       *[other] mensajes
    } en espera.
ui-notes = Notas personales
ui-you = Tú
ui-queued = en cola
ui-serving = Telegraph funciona hasta Ctrl-C. Si tu navegador no lo muestra, abre el último enlace de abajo.
    Cada enlace sirve una vez, y entonces aparece otro.
ui-port-taken = Otro programa ha ocupado el puerto { $port }, así que la interfaz web cambia de puerto. Copia el texto sin enviar de la pestaña anterior y ciérrala sin recargarla.
ui-needs-link = Para abrir esta página, ejecuta «telegraph web» y usa el enlace que muestra.
ui-elsewhere = Telegraph funciona en una sola pestaña a la vez.
ui-use-here = Abrir Telegraph aquí
ui-disconnected = Telegraph no está en marcha, o se ha reiniciado. Ábrelo de nuevo, por ejemplo con «telegraph web». Hasta entonces, este navegador guarda los mensajes que escribas.
ui-new-message = Mensaje nuevo
ui-message-from = Mensaje de { $who }
ui-close = Cerrar
ui-mismatch = Las dos entradas no coinciden. Vuelve a escribirlas.
ui-typing = escribiendo…
ui-qr = Código QR
ui-login = Iniciar sesión
ui-unlock = Desbloquear
ui-invitation = Invitación (si te dieron una)
ui-register = Crear una cuenta
ui-login-anew = Usar una contraseña cambiada en otro equipo
ui-recover = Restablecer una contraseña olvidada o robada
ui-locked = Esta página está bloqueada. Los mensajes siguen llegando, y los comandos de tu terminal pueden leerlos.
ui-ended = Tu sesión ha terminado, aquí o desde otro dispositivo. Tus mensajes se conservan.
ui-ended-because = El servidor dice: { $why }. Si no lo esperabas, restablece la contraseña con el código de recuperación y pide una llave nueva. Los mensajes que llegaron aquí pueden no estar en otro dispositivo: `telegraph export ARCHIVO` los traslada.
page-ui-ended-because = El servidor dice: { $why }. Si no lo esperabas, restablece la contraseña con el código de recuperación y pide una llave nueva. Los mensajes que llegaron aquí pueden no estar en otro dispositivo: una exportación los traslada.
ui-moved = El servidor dice: { $why }. Para llevarte tus mensajes, ejecuta aquí `telegraph export ARCHIVO`, que no necesita sesión, e importa allí el archivo. Si no fuiste tú, restablece la contraseña con el código de recuperación y pide una llave nueva.
page-ui-moved = Aquí estás sin conexión: { $why }. Si no fuiste tú, restablece la contraseña y pide una llave nueva.
ui-move = Exportar para otro dispositivo
ui-move-note = Descarga tus contactos y mensajes en un archivo cifrado, e impórtalo en el otro dispositivo. Su sesión sigue abierta.
ui-taken-back = Vuelves a tener sesión aquí, y la de tu otro dispositivo ha terminado. El servidor había dicho: { $why }. Si no fuiste tú, restablece la contraseña con el código de recuperación y pide una llave nueva. Los mensajes de ese tiempo están en ese dispositivo.
ui-welcome = Los mensajes se cifran solo para la otra persona. Ningún servidor puede leerlos ni los guarda.
ui-username = Nombre de usuario
ui-login-note = Esto cierra la sesión de tu otro dispositivo. Los mensajes anteriores se quedan allí, y puedes exportarlos después.
ui-manager = Dirección del servidor (equipo, o equipo:puerto)
ui-fingerprint = Huella del servidor
ui-manager-note = El servidor es la agenda de tu grupo. Pide la dirección y la huella a quien administra el servidor. Para probar por tu cuenta, «telegraph-manager serve --dev» muestra ambas.
ui-code-note = Este código es la única forma de volver si olvidas tu contraseña. Anótalo y guárdalo lejos de este dispositivo. Cuando confirmes no se volverá a mostrar, y sustituye a cualquier código anterior.
ui-copy = Copiar
ui-code-group = Para confirmar, escribe la parte que sigue al último guion
ui-code-kept = Lo he guardado
ui-conversations = Conversaciones
ui-search = Buscar mensajes
ui-begin = Nueva conversación
ui-account = Cuenta
ui-settings = Ajustes
ui-help = Atajos y símbolos
ui-lock = Bloquear la página
ui-lock-after = Bloquear la página inactiva tras
ui-choose = Elige a una persona de la lista o búscala por su nombre de usuario.
ui-drop = Suelta los archivos para enviarlos
ui-messages = Mensajes
ui-reply = Responder
ui-edit = Editar
ui-cancel = Cancelar
ui-attach = Enviar un archivo
ui-message = Mensaje
ui-too-long = Este mensaje es demasiado largo: debe tener como máximo 16 KiB. Divídelo o envíalo como archivo.
ui-send = Enviar
ui-new-messages = Mensajes nuevos
ui-retry = Reintentar
ui-attach-to = Enviar a { $who }
ui-attach-note = Si no, las fotos pierden el lugar, la fecha y otros datos ocultos; los vídeos y documentos los conservan. Un archivo viaja cuando se acepta y ambos están en línea.
ui-no-conversations = Aún no hay conversaciones. Empieza una con +.
ui-no-emoji = Ningún emoji se llama así.
ui-no-messages = Aún no hay mensajes
ui-others = Archivadas, bloqueos y otras
ui-key-changed = El número de seguridad ha cambiado
ui-people = En línea ahora
ui-try-now = Intentar ahora
ui-unblock = Desbloquear
ui-search-with = Buscar en la conversación con { $who }
ui-search-note = No importan mayúsculas ni acentos. Las comillas buscan una frase.
ui-hits = { $count } { $count ->
        [one] mensaje
       *[other] mensajes
    }
ui-older = Anteriores
ui-first-unread = Primero sin leer
ui-latest = Último mensaje
ui-notes-note = Las notas se quedan en este dispositivo.
ui-private = Solo tú y { $who } pueden leer esta conversación.
ui-first-contact = Esta conversación está cifrada. Para asegurarte de que es { $who }, compara el número de seguridad.
ui-last-seen = última vez
ui-verified = Verificado
ui-unverified = Sin verificar
ui-contact = Ajustes de la conversación
ui-blocked = Has bloqueado a { $who }, que no recibe ningún aviso.
ui-request = { $who } quiere escribirte, y no verá confirmaciones de lectura hasta que aceptes.
ui-accept = Aceptar
ui-ignore = Ignorar
ui-block = Bloquear
ui-reveal = Mostrar mensajes
ui-new-key = El servidor indica una llave nueva para { $who }: un cambio de llave, otra cuenta con ese nombre, o un impostor. No se envía nada hasta que decidas.
ui-compare = Comparar
ui-details = Detalles
ui-picture = Imagen
ui-decline = Rechazar
ui-pause = Pausar
ui-resume = Reanudar
ui-download = Descargar
ui-last-sent = último envío o intento
ui-state = estado
ui-key-of = llave de { $who }
ui-permalink = Enlace a este mensaje, en este dispositivo
ui-react = Reaccionar
ui-delete = Eliminar…
ui-delete-here = Eliminar para mí
ui-delete-both = Eliminar para ambos
ui-whom = Nombre de usuario exacto, o un enlace de contacto
ui-open = Abrir la conversación
ui-own-link = Tu enlace de contacto
ui-nickname = Apodo, que solo ves tú
ui-pin = Fijar arriba
ui-mute = Silenciar
ui-archive = Archivar
ui-save = Guardar
ui-timer = Mensajes temporales
ui-search-here = Buscar en esta conversación
ui-safety-number = Número de seguridad con { $who }
ui-verify-note = Compara todos los dígitos o todos los emojis con los que ve { $who }, en persona o por teléfono. Si coinciden, nadie más puede leer los mensajes.
ui-unverify = Quitar la verificación
ui-their-digits = Dígitos que ve { $who }. Si coinciden, queda verificado
ui-accept-key = Asumir el riesgo y usar la llave nueva
ui-mark-verified = Marcar como verificado
ui-system = Como el sistema
ui-normal = Normal
ui-theme = Tema
ui-light = Claro
ui-dark = Oscuro
ui-contrast = Contraste
ui-high = Alto
ui-size = Tamaño del texto
ui-large = Grande
ui-largest = Muy grande
ui-sound = Sonido
ui-off = No
ui-sound-others = Para mensajes fuera de la vista
ui-sound-all = También en el chat abierto
ui-notify = Notificaciones
ui-notify-nothing = Sin nombre ni texto
ui-notify-name = Con el nombre
ui-notify-text = Con nombre y texto
ui-denied = El navegador no permite notificaciones. Permítelas junto a su barra de direcciones.
ui-profile = Perfil y privacidad
ui-display-name = Nombre que ven tus contactos
ui-language = Idioma
ui-receipts = Enviar y ver confirmaciones de lectura
ui-share-typing = Mostrar y ver quién escribe
ui-hide = Ocultar el estado en línea y la última vez. Solo podrán contactarte las personas a las que escribas
ui-sessions = Sesiones y dispositivos
ui-logout = Cerrar sesión
ui-passwd = Cambiar la contraseña
ui-export = Exportar mensajes y archivos, cifrados
ui-import = Importar una exportación
ui-file = Archivo
ui-import-now = Importar
ui-delete-account = Eliminar la cuenta
ui-delete-message = ¿Eliminar este mensaje?
ui-delete-conversation = Eliminar la conversación
ui-delete-conversation-note = Todos sus mensajes y archivos desaparecen de este dispositivo para siempre, también los que esperan su envío. Se conservan las copias en otros lugares, la verificación y el bloqueo.
ui-deletion-note = Tus mensajes y contactos de aquí se perderán para siempre. Durante 30 días el código de recuperación devuelve la cuenta, salvo que tu servidor siga sin actualizar. Para confirmar, escribe { $who }
ui-sessions-note = Solo hay un dispositivo en línea a la vez. Si no reconoces alguno, cambia tu contraseña.
ui-first-login = primer inicio de sesión
ui-since = sesión iniciada
ui-last-used = último uso
ui-used-now = ahora, en esta página
ui-revoke = Cerrar esta sesión
ui-revoke-others = Cerrar las demás sesiones
ui-means-pending = Guardado aquí hasta que ambos estén en línea
ui-means-sent = En camino, aún sin confirmar
ui-means-delivered = Guardado en su dispositivo
ui-means-read = Mostrado en su pantalla
ui-means-held = Detenido por tu bloqueo o por una llave nueva
ui-means-failed = Rechazado; solo se reenvía si lo reintentas
ui-newline = Nueva línea
ui-keys-step = Conversación anterior o siguiente
ui-keys-unread = Anterior o siguiente sin leer
ui-keys-number = Conversación por su posición
ui-keys-arrows = Recorrer los mensajes, desde el campo vacío
ui-keys-escape = Cerrar, o volver a escribir
ui-keys-mac = En un Mac, ⌘ sustituye a Ctrl.
help--page-port = Puerto de la interfaz web en 127.0.0.1; 0 para uno nuevo cada vez. Si no se indica, el de la última vez
help--no-open = Solo muestra el enlace, sin abrir el navegador
help--lock-after = Tiempo sin actividad tras el cual la interfaz web pide la contraseña, como 5m, u off
help--theme = Colores de la TUI: terminal, dark, light, contrast o none. La variable NO_COLOR los desactiva
help-web = Abre Telegraph en tu navegador y permanece en línea. Empieza aquí: también crea la cuenta
help-chat = Muestra tus conversaciones en todo el terminal y permanece en línea
ui-next = Conversación siguiente
ui-previous = Conversación anterior
ui-next-unread = Siguiente conversación sin leer
ui-scroll-up = Subir
ui-scroll-down = Bajar
ui-select-older = Elegir un mensaje anterior
ui-select-newer = Elegir un mensaje posterior
ui-message-details = Detalles del mensaje
ui-command = Comando; tu borrador se conserva
ui-everyone = Conversaciones y personas
ui-redraw = Redibujar
ui-help-title = Ayuda
ui-quit = Salir
ui-quit-page = Salir de Telegraph
ui-screen-help =
    /to NOMBRE          abre una conversación; /add ENLACE añade un contacto
    /search PALABRAS    busca mensajes; vaca* es un prefijo
    /accept /ignore     deciden la solicitud abierta; /read la muestra antes
    /block /unblock     impiden y permiten los mensajes de este usuario
    /verify             muestra el número de seguridad; luego /verify --confirm
    /file RUTA          ofrece un archivo; /files accept N, show N, save N RUTA
    /reply N TEXTO      responde a #N; también /edit N TEXTO, /react N EMOJI
    /delete N           lo elimina aquí, o --for-both; también /cancel, /retry
    /conversation       con --mute on, --pin on, --archive on, --nickname APODO
    /delete-conversation  elimina aquí todos sus mensajes, si añades --yes
    /COMANDO --help     explica otros comandos, como /invite o /timer
    /quit               termina. //TEXTO es un mensaje que empieza por /

    El ratón abre, elige y desplaza; con Mayús selecciona texto.
    keys.toml en el perfil cambia las teclas, por ejemplo: next = ["f4"]
ui-draft-first = Envía o borra antes tu borrador.
ui-copy-asked = Copiado, si el terminal lo permite
ui-working = Hay un comando en curso…
ui-screen-welcome = Para escribir a otra persona, teclea /to NOMBRE. /help muestra los comandos.
ui-screen-waits = Esta pantalla se reconecta sola. Tu texto sigue aquí; si sales, se imprime lo que no esté guardado.
ui-screen-deleted = Conversación eliminada: { $who }
ui-screen-complete = Completar comando, nombre, ruta o emoji
ui-screen-no-candidate = Nada que completar
ui-screen-more = … y { $count } más
ui-until = válida hasta
error-running = `telegraph web`, `chat` o `run` ya está en marcha con este perfil: úsalo, o termínalo antes
error-page-port = no se puede servir la interfaz web: elige otro --page-port ({ $why })
error-code-group = Ese no es el final del código de recuperación. Revisa lo que has anotado.
error-needs-terminal = `telegraph chat` necesita un terminal: `telegraph run` sirve para guiones y tuberías
error-key-name = { $path }: "{ $key }" no es una tecla como ctrl+n, alt+shift+up o f2
error-chat-ended = la sesión ha terminado, aquí o desde otro dispositivo; tu borrador se conserva: `telegraph login` abre una nueva
page-error-unknown-contact = No hay ningún usuario llamado { $who }. Revísalo: el nombre debe ser exacto.
page-error-unknown-message = Ese mensaje ya no está aquí.
page-error-wrong-password = Contraseña incorrecta. Vuelve a intentarlo o restablécela con tu código de recuperación.
page-error-wrong-credentials = Usuario o contraseña incorrectos. Vuelve a intentarlo o restablece la contraseña con tu código de recuperación.
page-error-name-taken = Ese nombre ya está ocupado. Elige otro, o inicia sesión si es tuyo.
page-error-unavailable = El servidor no está disponible ({ $why }). Si sigue así, revisa su dirección y tu red, y después avisa a quien lo administra.
page-error-lookup = Ahora no se puede preguntar ese nombre a ningún servidor. Inténtalo más tarde o usa un enlace de contacto.
page-error-address = Dirección no válida: debe tener la forma example.org o example.org:8000. Separa varias con comas.
page-error-untrusted = { $address } no demuestra ser tu servidor. Revisa la dirección y la huella ({ $reason }).
page-error-other-authority = Esta huella no corresponde al servidor de { $address }. Si antes correspondía, pide la nueva a quien lo administra.
page-error-other-port = { $address } no es el puerto en el que un servidor atiende a las personas. Suele ser el 8000.
page-error-fingerprint = Huella no válida: debe tener 64 caracteres, de 0 a 9 y de a a f.
page-error-link = Eso no es un nombre de usuario ni un enlace completo, que empieza por «telegraph:».
page-error-blocked = Has bloqueado a { $who }. Quita antes el bloqueo.
page-error-maybe-sent = El mensaje aún no se puede guardar, y se reintentará. Comprueba que hay espacio en el disco.
page-held-key-changed = { $who } tiene una llave nueva
page-new-device = Tus contactos y mensajes anteriores están en tu otro dispositivo. Elige allí «Exportar para otro dispositivo», sin volver a iniciar sesión, e importa aquí el archivo.
page-managers-away = El servidor no te atiende ahora, así que los demás te ven sin conexión. Puedes seguir hablando con los contactos que estén en línea.
page-error-number-needed = La llave de { $who } ha vuelto a cambiar y no se acepta. Cierra esto y compara el número nuevo.
page-blocked = Has bloqueado a { $who }
page-ignored = La solicitud de { $who } queda apartada
page-deleted-here = Eliminado en este dispositivo
page-deleted-for-both = Eliminado; en el otro lado, cuando ambos estén en línea
page-cancelled = El mensaje está cancelado
ui-copied = Copiado
ui-still-working = Vuelve a salir para interrumpir el comando en curso.
ui-answered = Tu comando tiene respuesta: Esc la muestra.
ui-reopening = Telegraph ya está en marcha, y mantiene sus ajustes. Esta es su página:
ui-not-opened = Mientras tanto has continuado, así que no se abrió la conversación con { $with }.

## Invitation links

help-invite = Muestra un enlace, y su código QR, con el que otra persona crea una cuenta y te escribe
help-invite--invitation = Enlace o código de quien administra el servidor, donde haga falta
help-invite--address = Dirección en la que la otra persona alcanza un servidor, si no es la tuya. Se puede repetir
help-web--link = Enlace de invitación que te enviaron
invite-advice = Envía esta línea a la otra persona, que instala Telegraph y la ejecuta en una terminal. Su primer mensaje te llega como solicitud.
invite-open = Cualquiera que llegue a este servidor puede crear una cuenta, incluso sin invitación.
invite-local = Es probable que este enlace solo funcione en este equipo o en su red. Para alguien de fuera, indica la dirección pública de un servidor con --address.
error-code-needed = este servidor solo admite cuentas nuevas con una invitación de quien lo administra: pídele un enlace o un código (`telegraph-manager account invite`) y añádelo con --invitation
page-error-code-needed = Este enlace no lleva ningún código. Pide una invitación a quien administra el servidor.
error-not-a-code = Esto no es un enlace de invitación ni un código, que tiene 32 caracteres de 0 a 9 y de a a f. Cópialo otra vez.
error-unknown-code = El servidor no conoce esta invitación: está mal escrita, usada, revocada o caducada. Cópiala otra vez, o pide una nueva a quien lo administra.
error-code-foreign = Este enlace es de un servidor distinto del tuyo. Pide una invitación a quien administra tu servidor.
error-registration-closed = Este servidor no admite cuentas nuevas: pregunta a quien administra el servidor.
error-invitation-damaged = Este enlace de invitación está incompleto o dañado: cópialo entero otra vez, en una sola línea y sin otros enlaces, o pide uno nuevo.
error-invitation-contact = Este es un enlace de contacto, para quien ya tiene cuenta: pide un enlace de invitación, o pásale este a «telegraph add».
error-invitation-used = Esta invitación ya se usó o dejó de ser válida: pide a { $who } un enlace nuevo.
error-invitation-foreign = Este enlace es de un servidor distinto del de este perfil: para unirte también a él, añade --profile con una carpeta nueva.
error-invitation-away = El servidor de este enlace ({ $managers }) no responde: comprueba tu conexión, o pide a { $who } un enlace nuevo.{ $proxy }
error-invitation-untrusted = Responden servidores distintos de aquellos para los que se creó este enlace: pide a { $who } uno nuevo.
ui-invite = Invitar a alguien
ui-invite-local = Es probable que este enlace solo funcione en este equipo o en su red. Para alguien de fuera, escribe abajo la dirección pública de un servidor.
ui-invite-more = Otra dirección u otro código
ui-invite-code = Enlace o código de quien administra
ui-invite-code-note = Tu servidor solo admite cuentas nuevas con una invitación de quien lo administra, una por persona. Pídele un enlace o un código, y pégalo aquí.
ui-invite-make = Crear el enlace
ui-invited = { $who } te invita a una conversación.
ui-invited-at = Tu cuenta estará en el servidor de { $managers }.
ui-have-link = Tengo un enlace de invitación
ui-other-link = Usar otro enlace
ui-link = Enlace de invitación
ui-use-link = Continuar

## The remote web UI, quitting, and media

not-a-remote-url = se espera https://HOST o https://HOST:PUERTO, sin ruta; escribe un nombre internacional en su forma xn--
error-remote-exposed = { $address } aceptaría HTTP sin cifrar de otras máquinas: escucha en 127.0.0.1, o añade --behind-proxy si solo tu proxy HTTPS puede alcanzarla
error-remote-port = no se puede escuchar en { $address }: elige otro --remote-listen ({ $why })
error-remote-attached = --remote-url necesita el perfil en exclusiva: termina antes el `telegraph web`, `chat` o `run` que lo usa
error-no-remote-url = no se conoce la dirección de la interfaz web remota: inicia antes `telegraph web --remote-url URL`, o indica aquí --remote-url
error-browser-name = nombre no válido: el nombre de un navegador debe tener de 1 a 40 caracteres imprimibles
error-browser-taken = ya hay un navegador vinculado que se llama { $name }: elige otro nombre, o revócalo antes
error-browsers-full = este perfil tiene { $count } navegadores y enlaces, que es el límite: revoca uno antes
error-unknown-browser = no hay ningún navegador llamado { $name }: `telegraph browsers` los lista
error-browser-wait = Demasiados intentos. Vuelve a intentarlo en { $seconds } s.
error-not-paired = Este enlace o vínculo no es válido. Un enlace sirve una vez, y caduca. Obtén otro en «Cuenta» en un navegador vinculado, o pídelo a quien administra este Telegraph.
error-host-only = Esto solo se puede hacer en la máquina que ejecuta Telegraph.
pair-advice = Escanea el código o abre el enlace, y escribe tu contraseña. El enlace sirve una vez, durante diez minutos.
no-browsers = no hay navegadores vinculados: usa `telegraph browsers pair NOMBRE`
browser-unused = { $paired ->
        [true] vinculado, pero aún sin usar
       *[false] enlace aún sin usar
    }
ui-stored-refused = Se rechaza la contraseña guardada ({ $why }). Estás sin conexión hasta que un navegador desbloquee. Actualiza el archivo de contraseña.
browser-failures = intentos fallidos de desbloqueo: { $count }
browser-revoked = se ha revocado { $name }
browsers-revoked = se han revocado todos los navegadores y enlaces
ui-remote-serving = Se sirve { $url } para tu proxy en { $address }. Para añadir un navegador, ejecuta `telegraph browsers pair NOMBRE`.
ui-remote-disconnected = No se puede conectar con tu Telegraph. Este navegador sigue intentándolo y, hasta entonces, guarda los mensajes que escribas.
ui-remote-locked = Este navegador está bloqueado. Los mensajes siguen llegando.
ui-remote-offline = Estás sin conexión hasta que desbloquees. Si has llevado tu cuenta a otro dispositivo, al desbloquear se cierra su sesión.
ui-remote-limit = Este navegador puede enviar archivos de hasta { $count } MiB.
ui-pair = Vincular este navegador
ui-pair-link = Enlace de vinculación
ui-pair-note = Crea un enlace en «Cuenta» en un navegador vinculado, o con «telegraph browsers pair NOMBRE» en la máquina que ejecuta Telegraph. Luego escanea su código o pégalo aquí.
ui-host-reads = Quien controle la máquina de esta dirección puede leer tus mensajes y escribir en tu nombre.
ui-no-ringing = Un teléfono no suena mientras esta página está en segundo plano o la pantalla está apagada.
ui-on-host = Las sesiones, la exportación, la importación y los demás ajustes se gestionan en la máquina que ejecuta Telegraph.
ui-browsers = Navegadores vinculados
ui-browsers-note = Un navegador revocado pierde el acceso al instante, y necesita otro enlace para volver.
ui-this-browser = este navegador
ui-revoke-browser = Revocar
error-proxy-password = El proxy rechaza el usuario o la contraseña (estado 407). Corrígelos en --proxy o en config.toml, y vuelve a iniciar Telegraph.
error-unchecked = No se puede comprobar esta contraseña, porque el servidor no responde. Si la has escrito bien, vuelve a intentarlo más tarde.
page-error-wrong-remotely = Contraseña incorrecta. Intentos que quedan antes de que este navegador necesite otro enlace: { $count }. Si la has olvidado, quien administra { $url } puede restablecerla con tu código de recuperación.
ui-local-limit = Puedes enviar archivos de hasta 4 GiB.
ui-unfetched = Archivos de la última semana que sus destinatarios aún no han descargado: { $count }. Solo pueden hacerlo mientras estés en línea.
ui-listed-remotely = Los demás usuarios del servidor ven este nombre, y que estás en línea.
browser-first = primer navegador
browser-paired-by = vinculado por { $name }
browser-unchecked = intentos que no se pudieron comprobar: { $count }
browsers-revoked-together = revocados: { $names }
browsers-revoked-by-key = Por la llave nueva, se han revocado estos navegadores, y cada uno necesita un enlace de vinculación nuevo: { $names }.
browser-push-problem = la última notificación falló (`--language en` muestra el detalle)
error-needs-password = Escribe tu contraseña para hacer esto.
error-password-unsure = El cambio de contraseña se interrumpió, y puede haberse aplicado. Inténtalo de nuevo. Si la página está bloqueada, prueba primero la contraseña nueva.
ui-lock-password = Contraseña, si eliges un tiempo más largo
browsers-remain = Estos navegadores se vincularon a través de { $name }, y conservan el acceso: { $names }. Para quitárselo a uno, ejecuta `telegraph browsers revoke NOMBRE --with-paired`.
enrol-advice = Da este enlace solo a la persona a la que va destinado: quien lo abra elige la contraseña. Sirve una vez, durante 24 horas.
profile-is-empty = El perfil { $path } no tiene cuenta. Si `telegraph web` usa otro, indícalo con --profile DIR.
remote-flag-ignored = --{ $flag } no tiene efecto sin --remote-url, así que la interfaz web remota está desactivada.
password-file-outdated = El archivo { $path } necesita la contraseña nueva; si no, Telegraph no podrá conectarse con él tras un reinicio.
ui-password-changed = La contraseña ha cambiado. Desbloquea con la nueva.
ui-remote-passwd-note = Después, todos los navegadores piden la contraseña nueva.
ui-pair-another = Vincular otro navegador
ui-browser-name = Su nombre, como portátil
ui-revoke-with-paired = Revocar también los que vinculó: { $names }
ui-proxy-large = El proxy situado delante de Telegraph lo rechaza por ser demasiado grande (estado #). Quien lo administra puede subir su límite.
ui-proxy-away = El proxy no obtiene respuesta de Telegraph (estado #).
ui-proxy-other = El proxy no pasa la petición a Telegraph (estado #). Recarga la página, o avisa a quien lo administra.
ui-push = Notificaciones con esta página cerrada
ui-push-offer = ¿Quieres que este dispositivo suene cuando llegue un mensaje?
ui-push-note = El fabricante de tu navegador sabrá cuándo, pero ningún nombre ni texto.
ui-push-stop = Desactivar las notificaciones
ui-push-is-on = Las notificaciones están activadas.
ui-push-offline = Estás sin conexión. Desbloquea Telegraph para recibir mensajes.
ui-push-unsupported = Este navegador no puede hacerlo. En un iPhone, añade esta página a la pantalla de inicio y vincúlala allí.
ui-push-failed = Este navegador no ha podido registrarse en su servicio de notificaciones.
ui-push-problem = No se pudo enviar la última notificación. Si sigue así, avisa a quien administra este Telegraph.
error-push-service = Este navegador usa el servicio de notificaciones { $service }. Quien administra este Telegraph puede permitirlo con --push-services.
error-push-invalid = Este navegador ha dado una dirección o una llave no válida para las notificaciones.
error-push-key = No se puede usar la llave de las notificaciones ({ $why }).
not-push-services = se espera off, o una lista con comas de HOST, HOST:PUERTO y *.DOMINIO
help--push-services = Servicios de notificaciones por los que un navegador vinculado puede pedir avisos, u off
help-browsers-invite = Muestra un enlace con el que un navegador crea la cuenta de un perfil vacío en el plazo de un día
help-browsers-invite--username = Nombre de usuario que se propone
help-browsers-invite--invitation = Enlace de invitación de un amigo, o del operador del servidor
help-browsers-invite--remote-url = Dirección de la interfaz web remota; por defecto, la última que sirvió `web`
help-browsers-revoke--with-paired = Revoca también los navegadores que vinculó, directamente o a través de otros
ui-stored-unchecked = Ahora no se puede comprobar la contraseña guardada ({ $why }). Estás sin conexión, y se volverá a intentar.
ui-remote-doubtful = Este navegador está bloqueado. Tu Telegraph tiene problemas de conexión, así que puede que los mensajes no lleguen.
ui-undelivered-to = { $count ->
        [one] 1 mensaje para { $who } aún no se ha entregado.
       *[other] { $count } mensajes para { $who } aún no se han entregado.
    }
ui-quit-note = No se entrega nada hasta que vuelvas a iniciar Telegraph.
ui-stay = Seguir en línea
ui-quit-anyway = Salir de todos modos
ui-play = Reproducir
ui-unplayable = Este navegador no puede reproducir este archivo. Descárgalo.
ui-video-location = Un vídeo se envía sin cambios. Si contiene la ubicación en la que se grabó, quien lo reciba podrá verla.
help--remote-url = Sirve también a navegadores vinculados de otras máquinas, a través de tu proxy HTTPS en esta dirección
help--remote-listen = Dirección en la que escuchar a ese proxy. Solo se abre con --remote-url
help--behind-proxy = Permite un --remote-listen fuera de loopback. No tiene TLS, así que solo el proxy debe alcanzarlo
help-browsers = Vincula, lista y revoca los navegadores que pueden usar `web --remote-url`
help-browsers-pair = Muestra un enlace, y su código QR, que vincula un navegador en un plazo de diez minutos
help-browsers-pair--name = Nombre para la lista, como teléfono
help-browsers-pair--remote-url = Dirección de la interfaz web remota; por defecto, la última que sirvió `web`
help-browsers-list = Lista los navegadores vinculados y los enlaces sin usar
help-browsers-revoke = Quita el acceso a un navegador al instante, o anula su enlace
help-browsers-revoke--name = Nombre del navegador, como aparece en la lista
help-browsers-revoke--all = Revoca todos los navegadores y enlaces

## Ways between people

help--relay = Usa el repetidor del servidor cuando no hay camino directo. Ve quién habla, no lo que se dice
help--pictures = Si la interfaz web acepta sin preguntar las imágenes pequeñas de los contactos, dentro de una cuota. Con --remote-url, también otros archivos pequeños
path =
    { $path ->
        [direct] conexión directa
       *[relayed] por el repetidor
    }
path-to =
    { $path ->
        [direct] Los mensajes van directamente a { $who }.
       *[relayed] Los mensajes van a { $who } por el repetidor, que no puede leerlos.
    }
label-reach = alcanzable
label-relay = repetidor
reach =
    { $reach ->
        [direct] directamente, si no lo impide un cortafuegos
        [relayed] por el repetidor
        [local] directamente dentro de tu red; desde fuera, solo por un repetidor
        [unreachable] no desde fuera de tu red
        [hidden] solo para quien reciba algo tuyo
       *[offline] no mientras estés sin conexión
    }
relay-none = activado, pero el servidor no ha indicado ninguno
relay-home =
    { $address } ({ $connected ->
        [true] conectado
       *[false] sin conexión
    })
reachable = Los demás deberían poder alcanzarte de nuevo.
unreachable =
    Nadie puede conectar contigo desde fuera de tu red: estás detrás de un router. { $relay ->
        [off] Arranca con --relay on
        [down] Avisa a quien administra el servidor de que el repetidor no te atiende
       *[none] Pide un repetidor a quien administra el servidor
    }, o { $mapping ->
        [private] usa una VPN: con un segundo router no sirve abrir un puerto
        [failed] redirige un puerto a mano, con --listen y --advertise: el router no abre ninguno
       *[off] prueba --port-mapping, o redirige un puerto y usa --listen y --advertise
    }. Las personas con las que tú conectes sí pueden responder.
page-unreachable =
    Nadie puede conectar contigo desde fuera de tu red: estás detrás de un router. { $relay ->
        [off] Activa el repetidor en los ajustes
        [down] Avisa a quien administra tu servidor de que el repetidor no te atiende
       *[none] Pide un repetidor a quien administra tu servidor
    }, o { $mapping ->
        [private] usa una VPN: con un segundo router no sirve abrir un puerto
        [failed] permite UPnP en tu router, que no ha abierto ningún puerto
       *[off] pide un puerto a tu router desde los ajustes
    }. Las personas con las que tú conectes sí pueden responder.
obstacle-away = { $who } parece estar sin conexión. Para la entrega, ambos deben estar en línea.
obstacle-no-relay = { $who } aparece en línea, pero no hay camino directo y no usas repetidor. Salvo que { $who } acabe de irse, hace falta un repetidor, o un puerto abierto en su router.
obstacle-not-at-relay = { $who } aparece en línea, pero no responde ni directamente ni por el repetidor. Puede que acabe de irse, haya desactivado el repetidor o deba actualizar Telegraph.
obstacle-relay-down = No hay camino directo a { $who } y el repetidor no responde o tiene una llave incorrecta. Si sigue así, avisa a quien administra tu servidor.
obstacle-relay-refused = No hay camino directo a { $who } y el repetidor está ocupado o te rechaza. Si sigue así, avisa a quien administra tu servidor.
sent-no-way = pendiente: guardado aquí, aún sin entregar. { $why } Se reintenta durante `telegraph run`. Para consultarlo: `telegraph status { $message_id }`
ui-connection = Conexión
ui-relay = Usar el repetidor cuando no hay camino directo. Ve quién habla, no lo que se dice
ui-port-mapping = Pedir al router que abra un puerto

## Keys

page-account-deleted = cuenta eliminada
confirm-recoverable = Tus mensajes y contactos de aquí se perderán para siempre. Durante 30 días el código de recuperación devuelve la cuenta, salvo que tu servidor siga sin actualizar. Escribe "eliminar":
ui-deletion-code = Código de recuperación (opcional): con él, la eliminación es definitiva al instante
mark-unconfirmed = llave sin confirmar
contact-unconfirmed = Muy pocos servidores han confirmado que se trata de { $who }: comparad los números de seguridad antes de decir nada privado (`verify { $who }`).
page-contact-unconfirmed = Muy pocos servidores han confirmado que se trata de { $who }: comparad los números de seguridad antes de decir nada privado.
contact-rekeyed =
    { $who } tiene una llave nueva desde el { $day } de { $month ->
        [January] enero
        [February] febrero
        [March] marzo
        [April] abril
        [May] mayo
        [June] junio
        [July] julio
        [August] agosto
        [September] septiembre
        [October] octubre
        [November] noviembre
       *[December] diciembre
    } de { $year }, como puede pasar al cambiar la contraseña. Puedes seguir escribiendo. Si algún mensaje anterior te extraña, pregunta a { $who } si era suyo.
recovered-new-key = Tienes una llave nueva. Tus contactos rechazan la anterior en cuanto lo saben; algunos, como quienes te verificaron, deben aceptar antes la nueva.
recovered-same-key = Tu llave es la misma, así que tus contactos no notan nada.
ui-theft = ¿Podría alguien más conocer tu contraseña?
ui-theft-yes = Sí, quiero una llave nueva
ui-theft-note = También recibes una llave nueva si otro dispositivo puede tener la tuya.
ui-actions = Reaccionar, reenviar y más
ui-forward = Reenviar
ui-forwarded = Reenviado
ui-find-contact = Buscar un contacto
ui-find-emoji = Buscar un emoji
ui-emoji = Emojis
ui-emoji-group =
    { $count ->
        [0] Caras
        [1] Personas
        [2] Animales y naturaleza
        [3] Comida y bebida
        [4] Viajes y lugares
        [5] Actividades
        [6] Objetos
        [7] Símbolos
       *[8] Banderas
    }
ui-more-emoji = Más emojis
ui-skin-tone = Tono de piel
ui-enlarge = Ampliar
ui-caption = Comentario (opcional)
ui-keep-location = Enviar las fotos sin cambios, con su ubicación
ui-offer = ¿Quieres que este navegador suene y muestre el remitente cuando llegue un mensaje?
ui-offer-yes = Activar las notificaciones
ui-offer-no = No, gracias
ui-listed = Los demás usuarios de tu servidor ven tu nombre de usuario mientras estás en línea. Puedes ocultarlo en los ajustes.
ui-return-note = Para restablecer la contraseña, o para exportar sin iniciar sesión, abre la página con «telegraph web».
ui-never = Nunca
ui-fetch-pictures = Descargar sin preguntar las imágenes pequeñas de los contactos
ui-hosted-settings = Los siguientes ajustes son los del «telegraph run» o «chat» en marcha. Termínalo para cambiarlos aquí.
ui-hosted = Esta página usa un «telegraph run» o «chat» en marcha. Termínalo para iniciar sesión de nuevo o restablecer la contraseña. Sin --peek, «run» marca los mensajes como leídos.
ui-page-attached = Otro Telegraph tiene este perfil y conserva sus ajustes. Su página está en el último enlace de abajo hasta Ctrl-C, que lo deja en línea.
ui-unread = { $count } { $count ->
        [one] mensaje sin leer
       *[other] mensajes sin leer
    }
ui-detach = Cerrar la página y seguir en línea
label-roster = lista firmada
no-roster = ninguna, así que un solo servidor podría falsear un primer contacto: pídela a quien administra el servidor
key-split = El servidor ha firmado directorios distintos, así que no puedes buscar a nadie nuevo: compara los números de seguridad con tus contactos y avisa a quien administra tu servidor.
key-split-with = El servidor os ha mostrado directorios distintos a ti y a { $who }: comparad los números de seguridad y avisa a quien administra tu servidor.
key-own-name = El servidor da tu nombre a otra llave: vuelve a iniciar sesión si has cambiado la tuya y, si no, advierte a tus contactos y avisa a quien administra tu servidor.
key-unexplained = El servidor registra otra llave para { $who } y no lo explica: pregunta a { $who } por otro medio y avisa a quien administra tu servidor.
key-stale = Hace dos días que muy pocos servidores confirman el directorio, así que podrías no enterarte de la llave nueva de un contacto: revisa el reloj y la conexión, y luego avisa a quien administra tu servidor.
key-too-large = El directorio es demasiado grande para comprobarlo y las llaves nuevas no se confirman: compara los números de seguridad con los contactos nuevos y avisa a quien administra tu servidor.
key-restarted = El servidor ha empezado su directorio de nuevo, como hace tras una restauración. Tus contactos conservan sus llaves. Si no sabes de ninguna restauración, pregunta a quien lo administra.
key-weak-code = Tu código de recuperación es de un tipo antiguo, que no te protege si te roban la contraseña: ejecuta `telegraph recover` para obtener uno nuevo.
page-key-weak-code = Tu código de recuperación es de un tipo antiguo, que no te protege si te roban la contraseña: bloquea la página y restablece la contraseña para obtener uno nuevo.
error-key-split = El servidor ha firmado directorios distintos, así que no se confía en ningún nombre nuevo: pide a esa persona su enlace de contacto y avisa a quien administra tu servidor.
error-key-forged = Un servidor da una llave que el directorio firmado no respalda, quizá de un impostor: pide a esa persona su enlace de contacto y avisa a quien administra tu servidor.
error-key-strict = Muy pocos servidores confirman quién es: inténtalo más tarde o pide a esa persona su enlace de contacto.
error-same-password = La contraseña anterior abriría también la llave nueva: elige una que no hayas usado nunca.
error-other-password = El servidor ha perdido tu último cambio de llave: ejecuta otra vez `telegraph recover --new-key` y usa como contraseña nueva la que abre este perfil.
page-error-other-password = El servidor ha perdido tu último cambio de llave: repítelo usando como contraseña nueva la que abre este perfil.
error-no-key-log = Tu servidor aún no puede cambiar una llave: añade --keep-key para cambiar solo la contraseña, y pide a quien administra el servidor que termine de actualizarlo.
page-error-no-key-log = Tu servidor aún no puede cambiar una llave: elige «Conservar mi llave» para cambiar solo la contraseña, y pide a quien administra el servidor que termine de actualizarlo.
error-too-many-keys = Has cambiado de llave 16 veces, que es el límite: añade --keep-key para cambiar solo la contraseña.
page-error-too-many-keys = Has cambiado de llave 16 veces, que es el límite: elige «Conservar mi llave» para cambiar solo la contraseña.
error-key-shared = Otro dispositivo puede tener tu llave, así que la contraseña no ha cambiado. Para dejarlo fuera con una llave nueva, ejecuta `telegraph passwd` en un terminal, o da tu código de recuperación con --code-file. Para cambiar solo la contraseña, añade --keep-key.
page-error-key-shared = Otro dispositivo puede tener tu llave, así que la contraseña aún no ha cambiado. Escribe tu código de recuperación para dejarlo fuera con una llave nueva, o elige «Conservar mi llave».
error-key-in-use = Necesitas una llave nueva, pero un `telegraph web`, `chat` o `run` en marcha usa este perfil. Termínalo y vuelve a intentarlo, o añade --keep-key para cambiar solo la contraseña.
page-error-key-in-use = Necesitas una llave nueva, pero esta página usa un «telegraph run» o «chat» en marcha. Termínalo y vuelve a intentarlo, o elige «Conservar mi llave».
key-shared = Otro dispositivo puede tener tu llave, así que recibes una nueva, que lo deja fuera. Para cambiar solo la contraseña, cancela y añade --keep-key.
new-key-effects = Tus contactos verán que tu llave ha cambiado, y algunos, como quienes te verificaron, deberán aceptar la nueva. Conservas tu nombre, y los contactos y mensajes que están aquí. Recibes un código de recuperación nuevo, y los demás navegadores vinculados se revocan.
ui-keep-key = Conservar mi llave, aunque otros dispositivos que la tengan puedan seguir escribiendo en mi nombre
error-roster-withheld = El servidor no muestra la lista firmada de servidores que indica este enlace: inténtalo más tarde y avisa a quien te invitó.
error-confirm-conversation = no se ha eliminado nada. Se borrarían para siempre de este dispositivo todos los mensajes y archivos con { $who }, el borrador y lo que aún no se ha enviado. Para confirmar, repite el comando con --yes
error-several-emoji = una reacción debe ser un solo emoji, pero { $text } tiene varios: elige uno
error-location = No se envió { $name }: no se puede quitar su ubicación, por su formato, su tamaño o algún daño. Guárdala como JPEG, o elige enviar las fotos sin cambios.
error-holder-gone = el programa que te mantenía en línea ha terminado y no se envía ni se recibe nada: inícialo otra vez, o vuelve a abrir `telegraph chat`
error-holder-silent = el programa que te mantiene en línea no responde: reanúdalo si está suspendido, o ciérralo
error-holder-version = otra versión de Telegraph usa este perfil y `chat` no puede conectarse a ella: cierra ese programa, o reinícialo con esta versión
help-delete-account--final = Pide el código de recuperación y elimina para siempre al instante
help-delete-account--code-file = Lee el código de recuperación de un archivo. Implica --final
help-delete-conversation = Elimina una conversación en este dispositivo: mensajes, archivos y borrador. El contacto se conserva
help-delete-conversation--yes = Confirma la eliminación, que no se puede deshacer
help--new-key = Cambia tu llave aunque no conste que otro dispositivo la tenga, para dejar fuera a un ladrón. Se conservan tu nombre y todo lo que hay en este perfil
help--keep-key = Conserva tu llave. Tus contactos no notan nada, y otros dispositivos que la tengan pueden seguir escribiendo en tu nombre

## Restauraciones, relojes, proxies y memoria

error-lost-by-restore = El servidor se restauró desde una copia y ya no tiene la cuenta, la contraseña o la llave de este perfil. Tus mensajes y contactos están a salvo. Repite en este perfil lo que hiciste después de la copia. Un registro: `telegraph register NOMBRE`. Una contraseña nueva: `telegraph login` con la anterior y luego `telegraph passwd`. Una recuperación o una llave nueva: `telegraph recover` con `--keep-key` o `--new-key`, el código de recuperación anterior y la contraseña de este perfil. Si pusiste una contraseña en otro dispositivo, entra con esa.
secrets-restored = El servidor se restauró desde una copia, y tu contraseña o tu código de recuperación difieren allí de los que tenía este perfil. Si los cambiaste en otro dispositivo después de la restauración, valen los nuevos. Si no, han vuelto los anteriores, así que repite el cambio: `telegraph login` con la contraseña anterior y luego `telegraph passwd --keep-key`, o `telegraph recover --keep-key` con el código anterior.
registered-again = La cuenta de { $username } vuelve a estar registrada, con la sesión abierta. Tu llave, tu código de recuperación, tus contactos y tus mensajes son los de antes.
session-missing = No tienes sesión, así que los demás no pueden encontrarte: ejecuta `telegraph login`.
error-offline = Este cliente está sin conexión y no puede abrir una sesión por sí solo. { $why }
clock-jump =
    El reloj de este equipo se ha { $ahead ->
        [true] adelantado
       *[false] atrasado
    } { $count ->
        [one] un día
       *[other] { $count } días
    } desde la última comprobación, y ningún servidor lo ha confirmado. El salto no borra nada: solo oculta los mensajes temporales. Si la fecha está mal, ajusta el reloj.
help--proxy = Proxy HTTP para servidores y repetidores: http://[USUARIO:CONTRASEÑA@]HOST:PUERTO, u off. No se usa HTTPS_PROXY
error-proxy = --proxy admite http://HOST:PUERTO, http://USUARIO:CONTRASEÑA@HOST:PUERTO u off. No se admiten proxies SOCKS ni https://.
proxy-used = El proxy { $proxy } tiene que permitir CONNECT a ese host y puerto.
proxy-ignored = { $variable } se ignora: para usar ese proxy, indica su dirección con --proxy.
relay-proxy = No se puede usar un repetidor. { $proxy }
error-memory = Esto necesita { $mib } MiB de memoria libre y el cliente no puede obtenerlos. No se ha cambiado nada. Sube su límite de memoria o cierra otros programas, y vuelve a intentarlo.

## Dispositivos perdidos y enlaces de quien administra

keep-with-code = Guarda este comando junto al código. Si pierdes esta máquina, te devuelve tu nombre en otra. Ningún servidor guarda tus contactos ni tus mensajes: cópialos con `telegraph backup ARCHIVO`.
recovered-empty = Has recuperado tu nombre, pero no tus contactos ni tus mensajes anteriores, porque ningún servidor los guarda. Si tienes una exportación, impórtala; una copia necesita `telegraph restore` en un perfil nuevo. Hasta entonces, tus contactos aparecen como solicitudes cuando escriben.
taken-by-old-key = llegó a un dispositivo de { $who } cuya llave ya se había sustituido. Reinténtalo para que llegue a la llave nueva
contact-signed-key = { $who } tiene una llave nueva, y su llave anterior ha firmado el cambio. Mensajes de la llave nueva que aparecerán aquí cuando la verifiques o la aceptes: { $count }. No se envía nada hasta que decidas.
mark-new-key-messages = { $count } de la llave nueva
link-sender = quien te lo envió
error-invitation-nobody = Este enlace es de quien administra el servidor y no nombra a nadie a quien añadir. Pide a esa persona su enlace de contacto.
help-recover--invitation = Encuentra el servidor con cualquier enlace de invitación, aunque ya se haya usado

## Explicaciones, en lugar de las del servidor, el SDK y el sistema

why-expired = la sesión ha caducado
why-unknown-session = el servidor ya no conoce la sesión
why-logged-out = has cerrado la sesión
why-revoked = la sesión se ha revocado desde otra sesión
why-ended-by-operator = quien administra el servidor ha cerrado la sesión o ha desactivado la cuenta
why-password-changed = la contraseña ha cambiado en otro dispositivo
why-replaced = se ha iniciado sesión en otro dispositivo
why-replaced-by = se ha iniciado sesión en otro dispositivo ({ $device })
why-superseded = la cuenta tiene una sesión, una contraseña o una llave más reciente, o se ha eliminado
why-account-deleted = la cuenta se ha eliminado
why-ended = la sesión ha terminado
why-unreachable = { $address } no responde
why-unreachable-by-proxy = { $address } no responde a través del proxy { $proxy }
why-unreachable-without-proxy = { $address } no responde; { $variable } se ignora: para usar ese proxy, indícalo con --proxy
why-no-address = no se encuentra su dirección
why-proxy-password = el proxy rechaza el usuario o la contraseña de --proxy
why-proxy-and-ipv6 = con un proxy, su dirección debe ser un nombre o IPv4, no IPv6
why-no-leader = no hay suficientes nodos conectados entre sí
why-overloaded = está sobrecargado
why-low-disk = le queda poco espacio en disco
why-updating = se está actualizando
why-data-lost = no tiene los datos de tu cuenta; volverás cuando se restaure una copia de seguridad
why-no-answer = no llega una respuesta válida a tiempo
why-other-authority = su certificado es de otra autoridad
why-other-port = ese no es el puerto para personas, que suele ser el 8000
why-certificate = su certificado no es válido, o el reloj de este equipo está mal
why-registration-closed = no admite cuentas nuevas; pregunta a quien lo administra
why-refused = código { $kind }; `--language en` muestra el detalle
why-system-NotFound = no existe
why-system-PermissionDenied = falta el permiso
why-system-AlreadyExists = ya existe
why-system-IsADirectory = es una carpeta
why-system-NotADirectory = una parte de la ruta no es una carpeta
why-system-ReadOnlyFilesystem = el disco es de solo lectura
why-system-StorageFull = no queda espacio
why-system-QuotaExceeded = se ha agotado la cuota de disco
why-system-AddrInUse = la dirección ya está en uso
why-system-AddrNotAvailable = este equipo no tiene esa dirección
why-system-BrokenPipe = el otro extremo está cerrado
