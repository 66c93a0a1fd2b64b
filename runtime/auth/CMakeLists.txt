leat_layer(auth USES base record io)
